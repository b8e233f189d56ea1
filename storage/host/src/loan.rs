//! Memory that state may use beyond its own budget, because requests and responses leave it free.

/// What one kind of state borrows.
pub trait Loan: std::fmt::Debug + Send + Sync {
    /// The bytes that it could borrow if nobody else used any.
    fn most(&self) -> usize;

    /// Reports that the state holds `bytes` beyond its budget, and returns how many it may hold beyond it now. If that
    /// is fewer, the state keeps what it has, but must not grow.
    fn draw(&self, bytes: usize) -> usize;
}
