package workload

// Copied is for tests.
var Copied = copied

// SelectsOwnKey is for tests.
var SelectsOwnKey = selectsOwnKey
