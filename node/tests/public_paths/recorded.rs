//! What the crate `steadfast` has released. Each name here is a promise, so add none.

/// Lists the items of each module, and proves that a program can import them.
macro_rules! paths {
    ($($($module:ident)::+: $($name:ident)+;)+) => {
        $(#[allow(unused_imports, reason = "the import is the proof")]
        const _: () = { use steadfast::$($module)::+::{$($name),+}; };)+
        pub(super) const PATHS: &[(&[&str], &[&str])] =
            &[$((&[$(stringify!($module)),+], &[$(stringify!($name)),+])),+];
    };
}

paths! {
    access: Access Audit Grant Jwt JwtOptions KeySource Role Security;
    access::api_key: AdminKeys Hash from_random hash id_of;
    api: Admin AdminError BackupStream MESSAGE_BYTES_MAX SERVER_VERSION ServeError serve services;
    api::admin: Admin AdminError BackupStream;
    api::fuzz: grpc_frames read_grpc_frame read_request read_route read_timeout read_token requests
        routes tokens;
    cli: Cli Command Failure GlobalArgs Output command run run_built_from;
    cli::backup: BackupArgs VerifyArgs run verify;
    cli::bench: BenchArgs KillReport ListReport ListTime Report ScheduleReport Servers run;
    cli::certs: CertsArgs run;
    cli::cluster: Action AddArgs ClusterArgs ConfigAction MemberArgs NodeAnswer RaiseArgs
        StatusAnswer TransferArgs run;
    cli::demo: DemoArgs DemoWorkerArgs run work;
    cli::dev: DevArgs DevError run;
    cli::dev::child: ChildEvent ChildSpec Happened supervise;
    cli::dev::file: DevFile DevNode NAME;
    cli::dev::lock: DevLock take;
    cli::dev::ports: NodePorts choose_ports settle;
    cli::http_get: HttpConnection get;
    cli::inspect: InspectArgs Inspection LogInspection StateInspection run;
    cli::key: KeyArgs run;
    cli::logging: Format start;
    cli::proxy: ProxyArgs run;
    cli::proxy::backend: Backend Backends Health Lane Node;
    cli::proxy::front: CONNECTIONS_MAX Front;
    cli::remote: RemoteArgs;
    cli::restore: RestoreArgs run;
    cli::server: Identity SeedArgs ServerArgs run;
    clock: Clock ClusterTime RealClock VirtualClock;
    config: ConfigError FILE_BYTES_MAX check_cluster_name dynamic_config_value host_and_port
        initial_members member_addresses memory_mib peer_address read_text search_attribute
        with_file;
    dynamic_config: ConfigFile;
    entropy: Entropy OsEntropy SeededEntropy;
    http: Health LeaderAnswer LeaderProbe OWN_ANSWER StartPage serve;
    node: Addresses Environment Node NodeOptions Seams StartError Threads;
    outgoing: Outbound;
    queries: QueryAnswer QueryError QueryTask;
    restore: RestoreError RestoreOptions Restored SurvivorError restore restore_from_data_dir;
    shard: Bustle Class Exchange ForwardedPoll LeaderLoad Leadership Machine OpenPoll Poll Polled
        RaiseError Seed Shard ShardLoops ShardParts StateRecord Unavailable View look_twice;
    sizes: DEFAULT_MEMORY_MIB MEMORY_MIB_MAX MEMORY_MIB_MIN Sizes;
    telemetry: Counter Page Telemetry;
    updates: Updates WaitOutcome Waited Waiter;
}

/// The public functions and constants of these types. Types of the same name share a row.
pub(super) const METHODS: &str = "
    AdminKeys: is_empty load reload;
    Audit: flush start;
    Backends: changes is_empty len node order watch watch_with;
    ClusterTime: applied begin clock estimate_now has_reference has_wrong_clock new now
        record_peer_clock set_voters warn_of_offset;
    ConfigFile: apply load reload;
    Counter: add get;
    DevFile: read remove write;
    Environment: embedded real real_with;
    Failure: failed;
    ForwardedPoll: answered next_try not_sent task;
    Front: serve;
    Jwt: new reload;
    KeySource: check_file;
    LeaderProbe: serves;
    Node: address addresses cut failed keep_closed_workflows lead raft shard start start_secured
        start_with stop;
    NodeOptions: embedded;
    OpenPoll: given worker_shut_down;
    OsEntropy: new;
    Page: counter done family gauge sample;
    SeededEntropy: new;
    ServerArgs: identity;
    Shard: end_polls end_polls_of exchange failed flush_before_stop forwarded_poll hand_over
        is_leader is_sound known_time leader_grpc_address leader_http_address leadership
        leading_grpc_address leading_http_address load new newest_engine_version next_poll_id
        open_poll poll propose raise_engine_version read render renew_office return_task run_changed
        serves set_outbound stop store successor take_mark telemetry time_moved updates uuid view
        wait_for_run watchdog;
    ShardLoops: run;
    Sizes: of_memory;
    Telemetry: applied namespace_rpc reloaded render rpc;
    Updates: wait_for;
    View: applied;
    VirtualClock: at move_to running standing_at;
    Waiter: wait;";
