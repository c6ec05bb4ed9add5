// Package locktest provides clients for testing locks against real API servers. Each client has
// its own identity and a transport that injects network and API server failures.
//
// A fault affects exactly the requests that a rule selects. If a fault drops a response, the server has always executed
// the request first. The package is for tests only.
package locktest
