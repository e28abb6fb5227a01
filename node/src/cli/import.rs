//! `steadfast import`: moves a namespace from another cluster, or reads histories from files.

mod args;
mod files;
mod show;

pub(crate) use args::ImportArgs;

use crate::cli::{Failure, one_thread_runtime, remote};
use show::{Outcome, ProgressLine};
use std::time::SystemTime;
use steadfast_engine::Timestamp;
use steadfast_import::{Error, Grpc, Options, Report, Server};
use steadfast_proto::internal::admin::v1::ImportState;
use steadfast_sdk::client::ConnectOptions;

pub(crate) fn run(args: &ImportArgs) -> Result<(), Failure> {
    let profile = args.remote.resolve(&args.address)?;
    let namespace = match &args.namespace {
        Some(namespace) => namespace.clone(),
        None if args.file.is_empty() => {
            return Err(Failure::Usage(
                "name the namespace that moves with --namespace".into(),
            ));
        }
        None => profile.namespace.clone(),
    };
    let outcome = one_thread_runtime()?.block_on(async {
        let target = connect(&profile.connection, &profile.addresses, &namespace)?;
        Box::pin(act(args, &target, &namespace))
            .await
            .map_err(|failure| with_advice(failure, &target))
    })?;
    show::print(&outcome, &namespace, args.output);
    outcome.into_result()
}

async fn act(args: &ImportArgs, target: &Server, namespace: &str) -> Result<Outcome, Failure> {
    if !args.file.is_empty() {
        return Ok(Outcome::new("files", files::import(args, target).await?));
    }
    let progress = ProgressLine::default();
    let options = Options {
        rate: args.rate,
        public_api: args.public_api,
        pause_schedules: args.pause_schedules,
        task_queues: &args.task_queue,
        now: &now,
        progress: &|so_far| progress.show(so_far),
    };
    let source = |address: &str| {
        connect(
            &args.source.options()?,
            &Vec::from_iter(address.split(',').map(str::to_owned)),
            namespace,
        )
    };
    let given = || match args.from.is_empty() {
        true => Err(Failure::Usage(
            "name the source with --from HOST:PORT, or files with --file".into(),
        )),
        false => source(&args.from.join(",")),
    };
    if args.release || args.abort {
        let import = steadfast_import::describe(target).await.map_err(convert)?;
        let source = || match args.from.is_empty() && !import.source.is_empty() {
            true => source(&import.source),
            false => given(),
        };
        return match args.release {
            true => release(args, import.state(), target, source, &options).await,
            false => abort(args, target, source).await,
        };
    }
    let source = given()?;
    Ok(if args.unpause_schedules {
        unpause(&source, target).await?
    } else if args.check {
        Outcome::new(
            "check",
            steadfast_import::check(&source, target, &options)
                .await
                .map_err(convert)?,
        )
    } else {
        Outcome::new(
            "import",
            steadfast_import::copy(&source, target, &options)
                .await
                .map_err(convert)?,
        )
    })
}

async fn release(
    args: &ImportArgs,
    state: ImportState,
    target: &Server,
    source: impl Fn() -> Result<Server, Failure>,
    options: &Options<'_>,
) -> Result<Outcome, Failure> {
    let mut report = Report::default();
    match state {
        ImportState::None => {
            return Err(Failure::Failed(format!(
                "{} has no import of this namespace; check --namespace and --address, or import it with --from",
                target.address()
            )));
        }
        ImportState::Releasing | ImportState::Released => {
            report.add_note("The namespace was released before.".to_owned())
        }
        ImportState::Held => match steadfast_import::compare(&source()?, target, options).await {
            Ok(compared) if compared.problem_count > 0 && !args.force => {
                return Ok(Outcome::new("release", compared));
            }
            Ok(compared) => report = compared,
            Err(error) if args.force => {
                report.add_note(format!("The copy was not compared: {}.", convert(error)))
            }
            Err(error) => return Err(convert(error)),
        },
    }
    steadfast_import::release(target).await.map_err(convert)?;
    Ok(Outcome::new("release", report).released())
}

async fn unpause(source: &Server, target: &Server) -> Result<Outcome, Failure> {
    let state = steadfast_import::describe(target)
        .await
        .map(|import| import.state());
    let catch_up = matches!(state, Ok(ImportState::None | ImportState::Held));
    let mut report = Report::default();
    if !catch_up {
        report.add_note(format!(
            "The schedules skip the actions of their pause, because {} may have taken them.",
            target.address()
        ));
    }
    let unpaused = steadfast_import::unpause_schedules(source, catch_up)
        .await
        .map_err(convert)?;
    Ok(Outcome::new("unpause", report).with_unpaused(unpaused))
}

async fn abort(
    args: &ImportArgs,
    target: &Server,
    source: impl Fn() -> Result<Server, Failure>,
) -> Result<Outcome, Failure> {
    let mut report = Report::default();
    // Only the copy knows the address of the source, and only a copy that has not run may leave
    // the schedules to the source.
    let is_held = steadfast_import::describe(target)
        .await
        .map_err(convert)?
        .state()
        == ImportState::Held;
    let unpaused = match args.unpause_schedules && is_held {
        true => steadfast_import::unpause_schedules(&source()?, true)
            .await
            .map_err(convert)?,
        false => 0,
    };
    if !steadfast_import::abort(target).await.map_err(convert)? {
        report.add_note(
            "There was no copy. If you expected one, check --namespace and --address.".to_owned(),
        );
        if args.unpause_schedules && !args.from.is_empty() {
            return Ok(Outcome::new("abort", report).with_unpaused(
                steadfast_import::unpause_schedules(&source()?, true)
                    .await
                    .map_err(convert)?,
            ));
        }
    }
    if !args.unpause_schedules {
        report.add_note(
            "If the import has paused schedules, run it with --from and --unpause-schedules."
                .to_owned(),
        );
    }
    Ok(Outcome::new("abort", report).with_unpaused(unpaused))
}

fn connect(
    options: &ConnectOptions,
    addresses: &[String],
    namespace: &str,
) -> Result<Server, Failure> {
    let mut options = options.clone();
    // Temporal Cloud routes by the first header. Without the second, Temporal rewrites some close events.
    if namespace.is_ascii() {
        options
            .headers
            .insert("temporal-namespace".to_owned(), namespace.to_owned());
    }
    options.headers.insert(
        "supported-features".to_owned(),
        "follows-next-run-id".to_owned(),
    );
    let channels: Result<Vec<_>, _> = addresses
        .iter()
        .map(|address| options.connection(address))
        .collect();
    match channels.map_err(|error| Failure::Usage(error.to_string()))? {
        channels if channels.is_empty() => Err(Failure::Usage("--address names no node".into())),
        channels => Ok(Server::new(
            Box::new(Grpc::new(channels)),
            &addresses.join(","),
            namespace,
        )),
    }
}

fn convert(error: Error) -> Failure {
    match error {
        Error::Call {
            address,
            method: "DescribeImport",
            status,
        } if status.code() == tonic::Code::Unimplemented
            && !status.message().contains("engine version") =>
        {
            Failure::Failed(format!(
                "{address} cannot take an import: --address must name the gRPC port of Steadfast 0.3.0 or later, and --from the source"
            ))
        }
        Error::Call {
            address, status, ..
        } => remote::failure(&address, &status),
        Error::Refused(text) => Failure::Failed(text),
    }
}

fn with_advice(failure: Failure, target: &Server) -> Failure {
    match failure {
        Failure::Failed(text) if text.contains("h2 protocol error") => {
            Failure::Failed(format!("{text}; check that this is the gRPC port"))
        }
        // The variable is for the target.
        Failure::Failed(text) if !text.contains(target.address()) => {
            Failure::Failed(text.replace("TEMPORAL_TLS=false", "--from-tls=false"))
        }
        other => other,
    }
}

fn now() -> Timestamp {
    let since = SystemTime::now()
        .duration_since(SystemTime::UNIX_EPOCH)
        .unwrap_or_default();
    Timestamp(i64::try_from(since.as_nanos()).unwrap_or(i64::MAX))
}
