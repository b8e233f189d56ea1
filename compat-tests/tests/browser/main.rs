//! The pages, in a real browser: the console of a broker, and the playground. And what the playground's process does
//! when it is asked for something that cannot be, or ends.
//!
//! puppeteer-core drives the browser: Node.js is already needed for kafkajs, and it adds nothing to the Rust build.

mod calls;
mod clients;
mod console;
mod faults;
mod forms;
mod learner;
mod lessons;
mod pages;
mod playground;
mod schemas;
mod shop;
mod streams;
mod support;
