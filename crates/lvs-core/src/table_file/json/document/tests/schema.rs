//! Tests that the output matches list.schema.json.

use super::*;

const SCHEMA: &str = include_str!("../../../../../../ipvsctl/schema/list.schema.json");

/// Validates against the JSON Schema keywords that our schema uses. Any other keyword panics, so none is skipped.
fn validate(schema: &Value, root: &Value, value: &Value, at: &str) {
    for (word, rule) in schema.as_object().unwrap() {
        match word.as_str() {
            "$schema" | "$defs" | "title" | "description" => {}
            "$ref" => {
                let name = rule.as_str().unwrap().strip_prefix("#").unwrap();
                validate(root.pointer(name).unwrap(), root, value, at);
            }
            "type" => {
                let names: Vec<&str> = rule.as_array().map_or_else(
                    || vec![rule.as_str().unwrap()],
                    |a| a.iter().filter_map(Value::as_str).collect(),
                );
                assert!(names.iter().any(|n| is(value, n)), "{at}: {value} is not of type {names:?}");
            }
            "enum" => assert!(rule.as_array().unwrap().contains(value), "{at}: {value} is not in {rule}"),
            "minimum" => assert!(value.as_u64() >= rule.as_u64(), "{at}: {value} below {rule}"),
            "maximum" => assert!(value.as_u64() <= rule.as_u64(), "{at}: {value} above {rule}"),
            "minItems" => assert!(value.as_array().unwrap().len() as u64 >= rule.as_u64().unwrap(), "{at}"),
            "maxItems" => assert!(value.as_array().unwrap().len() as u64 <= rule.as_u64().unwrap(), "{at}"),
            "required" => assert!(has(value, rule), "{at}: {rule} missing"),
            "oneOf" => {
                let fit = rule.as_array().unwrap().iter().filter(|s| has(value, &s["required"])).count();
                assert_eq!(fit, 1, "{at}: {rule}");
            }
            "additionalProperties" => {
                let known: BTreeSet<_> = schema["properties"].as_object().unwrap().keys().collect();
                let unknown = value.as_object().unwrap().keys().find(|k| !known.contains(k));
                assert_eq!(unknown, None, "{at}");
            }
            "properties" => {
                for (name, inner) in value.as_object().unwrap() {
                    validate(&rule[name], root, inner, &format!("{at}.{name}"));
                }
            }
            "items" => {
                for (i, inner) in value.as_array().unwrap().iter().enumerate() {
                    validate(rule, root, inner, &format!("{at}[{i}]"));
                }
            }
            other => panic!("the schema uses '{other}', which this test does not know"),
        }
    }
}

fn is(value: &Value, name: &str) -> bool {
    match name {
        "object" => value.is_object(),
        "array" => value.is_array(),
        "string" => value.is_string(),
        "boolean" => value.is_boolean(),
        "null" => value.is_null(),
        "integer" => value.is_u64(),
        other => panic!("the schema uses type '{other}'"),
    }
}

fn has(value: &Value, names: &Value) -> bool {
    names.as_array().unwrap().iter().all(|n| value.get(n.as_str().unwrap()).is_some())
}

#[test]
fn output_matches_schema() {
    let schema: Value = serde_json::from_str(SCHEMA).unwrap();
    let document = snapshot();
    validate(&schema, &schema, &document, "$");
    assert_eq!(document["services"][1]["mark"], u64::from(u32::MAX));
    assert_eq!(document["services"][0]["stats"]["connections"], 1u64 << 40);
}

#[test]
#[should_panic(expected = "missing")]
fn schema_rejects_missing_field() {
    let schema: Value = serde_json::from_str(SCHEMA).unwrap();
    let mut document = snapshot();
    document["services"][0].as_object_mut().unwrap().remove("scheduler");
    validate(&schema, &schema, &document, "$");
}
