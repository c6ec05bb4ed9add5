// Package guardswitch disables one guard (a safety check, such as the quorum check before a restart) at a time. A test
// can then show that the project's network simulator detects the failure that the guard normally prevents.
//
// A guard can be disabled only in binaries built with the tag "controls". In every other build, DisabledByTest always
// returns false, and the compiler removes the call. Pass the guard's name as a string literal, because the tests find
// the guards by scanning the source for calls.
package guardswitch
