package history

// Family generates random histories that concentrate on one feature. A change to a family changes
// the histories of its seeds, so a regression test stores the text of Format instead.
type Family func(seed uint64) History

// Families are the families by name. The history "live-17" is seed 17 of the family "live".
var Families = map[string]Family{}
