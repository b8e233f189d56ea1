//! A connection under load, plain or by TLS. One thread may read while another writes.

use std::io::{self, IoSlice, Read, Write};
use std::net::{Shutdown, TcpStream};
use std::sync::{Mutex, MutexGuard, PoisonError};

use anyhow::{Result, ensure};
use compat_tests::raw::Connection;
use rustix::net::RecvFlags;

use super::tls::{self, Incoming, Outgoing};

pub(super) struct Socket {
    tcp: TcpStream,
    tls: Option<(Mutex<Outgoing>, Mutex<Incoming>)>,
}

impl Socket {
    /// Takes over a connection on which no reply is due.
    pub(super) fn of(connection: Connection) -> Result<Self> {
        let (tcp, tls) = connection.into_parts();
        let tls = tls.map(tls::take_over).transpose()?;
        let tls = tls.map(|(outgoing, incoming)| (outgoing.into(), incoming.into()));
        Ok(Self { tcp, tls })
    }

    pub(super) fn shut_down(&self) -> io::Result<()> {
        self.tcp.shutdown(Shutdown::Both)
    }

    /// Takes bytes off the socket without copying or decrypting them, which keeps the client cheap.
    pub(super) fn skip(&self, mut left: usize, scratch: &mut [u8]) -> Result<()> {
        if let Some((_, incoming)) = &self.tls {
            return Ok(lock(incoming).skip(&self.tcp, left)?);
        }
        while left > 0 {
            let want = left.min(scratch.len());
            let (_, got) = rustix::net::recv(&self.tcp, &mut scratch[..want], RecvFlags::TRUNC)?;
            ensure!(got > 0, "the broker closed the connection");
            left -= got;
        }
        Ok(())
    }
}

fn lock<T>(half: &Mutex<T>) -> MutexGuard<'_, T> {
    half.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Read for &Socket {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        match &self.tls {
            Some((_, incoming)) => lock(incoming).read(&self.tcp, out),
            None => (&self.tcp).read(out),
        }
    }
}

impl Read for Socket {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        (&*self).read(out)
    }
}

impl Write for &Socket {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.write_vectored(&[IoSlice::new(bytes)])
    }

    fn write_vectored(&mut self, parts: &[IoSlice<'_>]) -> io::Result<usize> {
        match &self.tls {
            Some((outgoing, _)) => lock(outgoing).write(&self.tcp, parts),
            None => (&self.tcp).write_vectored(parts),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
