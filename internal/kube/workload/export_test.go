package workload

// Copied is for tests.
var Copied = copyStatefulSet

// SelectsOwnKey is for tests.
var SelectsOwnKey = requireDistinctKeys
