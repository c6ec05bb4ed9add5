package workload

// Copied is for tests.
var Copied = copied

// SelectsOwnKey is for tests.
var SelectsOwnKey = Order.selectsOwnKey

// ExpandFor is for tests.
var ExpandFor = Order.expandFor
