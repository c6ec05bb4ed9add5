// Package locktest provides clients for testing locks against real API servers. Each client has
// its own identity and a transport that injects network and API server failures.
//
// A fault affects exactly the requests that a rule selects. A dropped response always belongs to
// a request that the server executed. The package is for tests only.
package locktest
