//! Opens the files of `steadfast import --file`.

use super::{ImportArgs, convert};
use crate::cli::Failure;
use futures::{StreamExt, TryStreamExt, stream};
use std::cell::RefCell;
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::Path;
use steadfast_import::file::{self, Choices, Item};
use steadfast_import::{Report, Server};
use steadfast_sdk::History;

/// Limits the executions that are in memory at once.
const AT_ONCE: usize = 8;
const GZIP: &[u8] = &[0x1f, 0x8b];

pub(super) async fn import(args: &ImportArgs, target: &Server) -> Result<Report, Failure> {
    let choices = Choices {
        workflow_id: args.workflow_id.clone(),
        run_id: args.run_id.clone(),
        takes_open: args.open,
    };
    if args.run_id.is_some() && args.file.len() > 1 {
        return Err(Failure::Usage("--run-id names the run of one file".into()));
    }
    // This also says at once if the address is wrong.
    if steadfast_import::describe(target)
        .await
        .map_err(convert)?
        .namespace_id
        .is_empty()
    {
        return Err(Failure::failed(
            "the namespace does not exist; check --namespace, or create it with `temporal operator namespace create`",
        ));
    }
    let report = RefCell::new(Report::default());
    for path in &args.file {
        let readable = items(path, &choices).filter_map(|item| {
            let problem = |why| {
                report
                    .borrow_mut()
                    .add_problem("file", &path.display().to_string(), "", why)
            };
            item.map_err(problem).ok()
        });
        let imports =
            stream::iter(readable).map(|item| file::import(target, item, &choices, &report));
        imports
            .buffered(AT_ONCE)
            .try_collect::<()>()
            .await
            .map_err(convert)?;
    }
    Ok(report.into_inner())
}

/// Returns the executions of a file. An error is the last of them.
fn items(path: &Path, choices: &Choices) -> Box<dyn Iterator<Item = Result<Item, String>>> {
    let one = |item| Box::new(std::iter::once(item));
    let opened = File::open(path)
        .map(BufReader::new)
        .and_then(|mut file| Ok((file::is_export(file.fill_buf()?), file)));
    match opened {
        Err(error) => one(Err(error.to_string())),
        Ok((true, _)) if choices.workflow_id.is_some() || choices.run_id.is_some() => one(Err(
            "an export names its own runs; leave out --workflow-id and --run-id".to_owned(),
        )),
        Ok((true, export)) => {
            let mut export = Some(export);
            Box::new((1..).map_while(move |number: u64| {
                let item = file::next_item(export.as_mut()?);
                export.take_if(|_| item.is_err());
                item.map_err(|why| format!("execution {number} of the export: {why}"))
                    .transpose()
            }))
        }
        Ok((false, file)) if file.buffer().starts_with(GZIP) => {
            one(Err("it is compressed; unpack it first".to_owned()))
        }
        Ok((false, _)) => {
            let without_path = |error: std::io::Error| {
                let (text, path) = (error.to_string(), format!("{}: ", path.display()));
                format!(
                    "{}; expected is the whole output of `temporal workflow show --output json`",
                    text.trim_start_matches(&path)
                )
            };
            one(History::read(path)
                .map(|history| Item::Workflow(history.events))
                .map_err(without_path))
        }
    }
}
