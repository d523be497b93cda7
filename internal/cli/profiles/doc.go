// Package profiles is `millrace profile`: named ways to connect.
//
// Not its job: what settings mean and where they are kept (internal/profile); asking a broker.
package profiles
