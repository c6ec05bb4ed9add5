package executor

// Lookup is asked of labels since apimachinery 0.34.
func (g gjsonLabels) Lookup(label string) (string, bool) { return g.Get(label), g.Has(label) }
