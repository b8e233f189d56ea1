//! The playground: a test cluster of three real brokers and a controller, and a page on which replication can be
//! watched, broken and repaired.
//!
//! Nothing is simulated. The `observer` reads the brokers' state and their logs on disk, which gives a `view`. The
//! `narrator` explains what has changed, from the views, the controller's decisions and the nodes' log lines, and `fate`
//! follows each record. The `world` holds all of that for the `site`, which streams it to the page. A person or one of
//! the `lessons` sends an `action`, and the `director` carries it out. The `guide` leads through a lesson.
//!
//! The caller owns the process: its arguments, signals, logging and output.

mod action;
mod admin;
mod browser;
mod consumer;
mod director;
mod fate;
mod guide;
mod lessons;
mod log_tail;
mod narrator;
mod observer;
mod page;
mod plan;
mod producer;
mod site;
mod view;
mod world;

use std::path::PathBuf;
use std::sync::Arc;

use anyhow::Context as _;
use highwater_host::{net, task};
use highwater_test_cluster::Cluster;
use highwater_test_cluster::plan::Options;
use highwater_web::{WebSecurity, WebServer};
use tokio::sync::mpsc;
use uuid::Uuid;

pub use self::browser::open_in_browser;
use self::plan::{BROKERS, Plan};
pub use self::plan::{Ports, take_ports};
use self::site::{Gate, PlaygroundSite};
use self::world::{LAG_MS, World};

/// A log filter that enables the per-partition debug lines, which the narrator reads.
pub const LOG_FILTER: &str = "info,highwater_replication::runtime::partition=debug";

/// The cluster and the server of its page.
pub struct Playground {
    world: Arc<World>,
    web: WebServer,
    url: String,
    _ports: Ports,
}

impl Playground {
    /// Serves the page on the first of the `ports`. No node runs yet.
    ///
    /// `log_lines` receives what the nodes log under [`LOG_FILTER`], as pairs of a node name and a line of JSON.
    ///
    /// # Errors
    /// When one of the ports cannot be opened.
    pub fn new(
        ports: Ports,
        data_dir: PathBuf,
        mut log_lines: mpsc::Receiver<(String, String)>,
    ) -> anyhow::Result<Self> {
        let first_port = ports.first;
        let plan = Plan { first_port };
        let cluster = Arc::new(Cluster::new(plan.cluster(data_dir), Options::default())?);
        let world = Arc::new(World::new(plan, Arc::clone(&cluster)));
        let told = Arc::downgrade(&world);
        cluster.observe_decisions(Arc::new(move |before, after| {
            if let Some(world) = told.upgrade() {
                world.on_decision(before, after);
            }
        }));
        let token = Uuid::new_v4().simple().to_string();
        let url = format!("http://127.0.0.1:{first_port}/?token={token}");
        let site = PlaygroundSite::new(Arc::clone(&world), Gate::new(token, first_port));
        let sockets = net::listen_on_loopback(first_port)?.into();
        let web = WebServer::start(sockets, Arc::new(site), WebSecurity::default(), None)?;

        let of_logs = Arc::clone(&world);
        task::spawn(async move {
            while let Some((node, line)) = log_lines.recv().await {
                of_logs.on_log(&node, &line);
            }
        });
        Ok(Playground {
            world,
            web,
            url,
            _ports: ports,
        })
    }

    /// Starts the nodes and waits until the first topic is served.
    ///
    /// # Errors
    /// When a node fails to start, or the topic cannot be created.
    pub async fn start(&self) -> anyhow::Result<()> {
        let world = &self.world;
        for broker in BROKERS {
            world.set_lag(broker, LAG_MS);
        }
        world.cluster.start().await?;
        task::spawn(observer::observe(Arc::clone(world)));
        task::spawn(Arc::clone(world).produce_at_rate());
        let prepared = world.begin_anew().await;
        prepared
            .map_err(|error| anyhow::anyhow!("{error}; run with --logs for details"))
            .context("the playground's cluster failed to start")
    }

    /// The address of the page, with the token that it requires.
    pub fn url(&self) -> &str {
        &self.url
    }

    pub fn cluster(&self) -> &Cluster {
        &self.world.cluster
    }

    /// Stops serving the page, and returns the cluster, which still runs.
    pub fn close_page(self) -> Arc<Cluster> {
        self.web.stop();
        Arc::clone(&self.world.cluster)
    }
}
