"""Messages and methods of the API, generated from crates/api/proto when the package is built."""
