package history

// Family generates random histories that concentrate on one feature. Scenarios refer to the seeds
// of the families, which therefore must keep their histories.
type Family func(seed uint64) History

// Families are the families by name. The history "live-17" is seed 17 of the family "live".
var Families = map[string]Family{}
