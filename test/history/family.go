package history

// Family generates the random histories of a feature that Generate leaves out. A feature gets a
// family of its own because scenarios and bug reports refer to the seeds of Generate, which
// therefore must keep their histories.
type Family func(seed uint64) History

// Families are the families by name. The history "live-17" is seed 17 of the family "live".
var Families = map[string]Family{}
