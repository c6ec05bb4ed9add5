// Package suites checks that make test, make test-ci and make test-long together reach every test
// function of the repository, and that each of their selections reaches at least one.
//
// It asks make for the commands of each suite, and runs the runner scripts among them with
// SELECTION=1, which makes them print their arguments for go test.
package suites
