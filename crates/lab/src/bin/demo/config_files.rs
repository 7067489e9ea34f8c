//! Reads the configuration files and plans the cluster.

use std::path::Path;

use anyhow::{Context, Result, bail};
use lab::cluster::edit_user_config::{Source, adopt};
use lab::cluster::{Plan, config_ids, plan};
use lvs_core::conf::model::Config;
use lvs_core::conf::schema::Tool;
use lvs_core::conf::{Env, parse};
use lvs_core::runtime::config::{Disk, read};

/// Plans a cluster from one shared configuration file, or from one file per director.
pub(crate) fn planned(files: &[String]) -> Result<Plan> {
    let mut texts = Vec::new();
    for file in files {
        texts.push((file.as_str(), read(Path::new(file)).map_err(|why| anyhow::anyhow!("{file}: {why}"))?));
    }
    plan_from_texts(&texts)
}

/// Plans a cluster from pairs of a file name and its contents.
pub(crate) fn plan_from_texts(texts: &[(&str, Vec<u8>)]) -> Result<Plan> {
    let (mut configs, mut missing, mut errors) = (Vec::new(), Vec::new(), Vec::new());
    let mut config = |name, text: &[u8], id: &str| {
        let env = Env { id: id.to_owned(), seed: 1, ..Env::default() };
        let (config, findings) = parse(name, text, &mut Disk::default(), &env);
        // These errors would prevent the daemons from starting.
        errors.extend(findings.iter().filter(|f| f.stops(Tool::Vrrpd, true)).map(ToString::to_string));
        missing.extend(findings.into_iter().filter(|f| f.code == "include-missing").map(|f| f.message));
        let source = Source::new(name, text, id, &config, &mut Disk::default());
        (config, source)
    };
    for (name, text) in texts {
        let ids = match texts {
            [_] => config_ids::ids(&String::from_utf8_lossy(text)),
            _ => Vec::new(),
        };
        if ids.is_empty() {
            configs.push((String::new(), config(name, text, "")));
        }
        configs.extend(ids.into_iter().map(|id| (id.clone(), config(name, text, &id))));
    }
    errors.sort();
    errors.dedup();
    if !errors.is_empty() {
        bail!(errors.join("\n"));
    }
    // Put the intended master first, and drop hosts whose configuration is empty.
    let rank = |config: &Config| config.instances.first().map_or(0, |i| *i.priority);
    if texts.len() == 1 && configs.iter().any(|(_, (config, _))| !is_empty(config)) {
        configs.retain(|(_, (config, _))| !is_empty(config));
    }
    configs.sort_by_key(|(_, (config, _))| std::cmp::Reverse(rank(config)));
    let (configs, sources): (Vec<_>, Vec<_>) =
        configs.into_iter().map(|(id, (config, source))| ((id, config), source)).unzip();
    let mut plan = plan(configs).with_context(|| texts.first().map_or("", |(name, _)| name).to_owned())?;
    adopt(&mut plan, &sources);
    missing.sort();
    missing.dedup();
    plan.notes.extend(missing);
    Ok(plan)
}

fn is_empty(config: &Config) -> bool {
    config.instances.is_empty() && config.virtual_servers.is_empty()
}
