// Package sim runs Rollcall's steps, reconcile and watcher against models of clusters and a chain,
// in virtual time, and checks the safety invariants after every effect.
//
// A History is a list of commands, edits and faults. Run plays it, lets the network settle, and
// returns the first Violation. The same history always gives the same trace. run.sh runs the suites.
//
// The simulator does not run the plugin, Argo or the chain adapters.
package sim
