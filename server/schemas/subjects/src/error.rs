//! Confluent's error codes, by which clients tell failures apart.

pub(crate) const BAD_REQUEST: u32 = 400;
pub(crate) const NO_ROUTE: u32 = 404;
pub(crate) const BAD_METHOD: u32 = 405;
pub(crate) const UNPROCESSABLE: u32 = 422;
pub(crate) const NO_SUBJECT: u32 = 40401;
pub(crate) const NO_VERSION: u32 = 40402;
pub(crate) const NO_SCHEMA: u32 = 40403;
pub(crate) const SUBJECT_DELETED: u32 = 40404;
pub(crate) const SUBJECT_LIVE: u32 = 40405;
pub(crate) const VERSION_DELETED: u32 = 40406;
pub(crate) const VERSION_LIVE: u32 = 40407;
pub(crate) const NO_CONFIG: u32 = 40408;
pub(crate) const NO_MODE: u32 = 40409;
pub(crate) const INCOMPATIBLE: u32 = 40901;
pub(crate) const BAD_SCHEMA: u32 = 42201;
pub(crate) const BAD_VERSION: u32 = 42202;
pub(crate) const BAD_CONFIG: u32 = 42203;
pub(crate) const BAD_MODE: u32 = 42204;
pub(crate) const FORBIDDEN: u32 = 42205;
pub(crate) const REFERENCED: u32 = 42206;
pub(crate) const BAD_SUBJECT: u32 = 42208;
pub(crate) const TOO_LARGE: u32 = 42209;
pub(crate) const STORE_FAILED: u32 = 50001;

pub(crate) type Result<T, E = ApiError> = std::result::Result<T, E>;

#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct ApiError {
    pub code: u32,
    pub message: String,
}

impl ApiError {
    /// A long message is cut, because it may quote a client's text.
    pub fn new(code: u32, message: impl std::fmt::Display) -> Self {
        let message = message.to_string().chars().take(4000).collect();
        Self { code, message }
    }

    /// The HTTP status: the first three digits of the code.
    pub fn status(&self) -> u16 {
        (self.code / 10_u32.pow(self.code.max(100).ilog10() - 2)) as u16
    }

    pub fn body(&self) -> String {
        serde_json::json!({"error_code": self.code, "message": self.message}).to_string()
    }
}

/// Returns an error with a code and a formatted message.
macro_rules! refuse {
    ($code:expr, $($text:tt)+) => { return Err(ApiError::new($code, format!($($text)+))) };
}
pub(crate) use refuse;
