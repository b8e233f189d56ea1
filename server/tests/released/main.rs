//! A program written against a release of the libraries still compiles.
//!
//! Each line of the files in `items` uses one released item: its path, its signature, its fields, its variants or its
//! traits. Nothing runs; the test passes if it compiles. If a line stops compiling, mend the library, not the line.
//! `CONTRIBUTING.md` says how, and `generator/generate.py` adds the lines of a new release.

// The lines are generated, and they go on using what has been deprecated.
#![allow(warnings, clippy::all)]

/// Stands for exactly the type `T`: unlike a reference, it coerces to no other.
struct Is<T: ?Sized>(std::marker::PhantomData<T>);

fn type_of<T: ?Sized>(_: &T) -> Is<T> {
    Is(std::marker::PhantomData)
}

fn any<T>() -> T {
    unreachable!("the functions of this test are never called")
}

fn is_send(_: impl Send) {}

include!("items/highwater_storage.rs");
include!("items/highwater_replication.rs");
include!("items/highwater.rs");
include!("items/reachable.rs");
include!("items/macros.rs");
