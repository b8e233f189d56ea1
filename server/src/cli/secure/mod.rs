//! `--tls` and `--sasl`, which only make ordinary settings and files, and `highwater certs`.

mod arguments;
mod certificates;
mod certs;
mod clients;
mod files;
mod node;
mod settings;

pub(super) use arguments::{SecurityArguments, VARIABLES, Wanted};
pub(super) use certs::{CertsArguments, make_certs};
pub(super) use clients::quoted;
pub(super) use files::{Mode, properties, read, write};
pub(super) use node::{Secured, has_made_certificates};
