// Package control disables one safety guard at a time, so that a test can show that the simulator
// detects the guard's absence.
//
// A guard is disabled only in binaries built with the tag "controls". In every other build Disabled
// is the constant false, and the compiler removes the check. Pass a string literal: the controls
// suite finds the guards by scanning the source for calls.
package control
