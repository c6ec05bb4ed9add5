package main

// hints name the simulator test that a mutant runs first, by the mutant's ID. A hint is needed where
// many tests reach a mutant and few notice it. The test still has to fail, so an outdated hint cannot
// raise the score.
var hints = map[string]string{}
