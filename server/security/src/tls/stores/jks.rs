//! Java's own format of key stores.

use ring::digest::{Context, SHA1_FOR_LEGACY_USE_ONLY as SHA1};

use super::encryption::utf16;
use super::store::{KeyEntry, Store, StoreError, StoredKey};
use crate::tls::certificate::Certificate;
use crate::tls::error::Malformed;

pub(super) const MAGIC: [u8; 4] = [0xfe, 0xed, 0xfe, 0xed];

struct Input<'a>(&'a [u8]);

impl<'a> Input<'a> {
    fn bytes(&mut self, count: usize) -> Result<&'a [u8], Malformed> {
        self.0.split_off(..count).ok_or(Malformed)
    }

    fn number(&mut self, width: usize) -> Result<usize, Malformed> {
        Ok(self
            .bytes(width)?
            .iter()
            .fold(0, |n, &b| n << 8 | usize::from(b)))
    }

    /// Bytes behind their length, which is `width` bytes wide.
    fn sized(&mut self, width: usize) -> Result<&'a [u8], Malformed> {
        let count = self.number(width)?;
        self.bytes(count)
    }

    fn certificate(&mut self, version: usize) -> Result<Certificate, Malformed> {
        if version == 2 {
            let _type = self.sized(2)?;
        }
        Certificate::parse(self.sized(4)?)
    }
}

/// Without a password the checksum is not checked.
pub(super) fn parse(bytes: &[u8], password: Option<&str>) -> Result<Store, StoreError> {
    let mut input = Input(bytes);
    input.bytes(MAGIC.len())?;
    let version = input.number(4)?;
    let mut store = Store {
        has_password: true,
        ..Store::default()
    };
    for _ in 0..input.number(4)? {
        let (kind, _alias, _date) = (input.number(4)?, input.sized(2)?, input.bytes(8)?);
        match kind {
            1 => {
                let key = StoredKey::Encrypted(input.sized(4)?.to_vec());
                let certificates = (0..input.number(4)?).map(|_| input.certificate(version));
                let certificates = certificates.collect::<Result<Vec<_>, _>>()?;
                store.trusted.extend(certificates.first().cloned());
                store.keys.push(KeyEntry { key, certificates });
            }
            2 => store.trusted.push(input.certificate(version)?),
            _ => return Err(StoreError::Malformed),
        }
    }
    let content = &bytes[..bytes.len() - input.0.len()];
    let checksum = input.bytes(SHA1.output_len())?;
    if let Some(password) = password {
        let mut digest = Context::new(&SHA1);
        for part in [&utf16(password), b"Mighty Aphrodite".as_slice(), content] {
            digest.update(part);
        }
        if digest.finish().as_ref() != checksum {
            return Err(StoreError::Password);
        }
    }
    Ok(store)
}
