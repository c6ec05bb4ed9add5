package census

import (
	"context"
	"slices"
)

// prefetchCommits requests the latest commit from the two nodes that a census across clusters will probably
// read, while it lists the pods. That only fills the adapter's cache, so a failure or a wrong guess changes
// no result. The requests end with ctx.
func (t *Taker) prefetchCommits(ctx context.Context, subjects []int) {
	if !t.Order.Spread() {
		return
	}
	nodes := t.localFirst(t.Order.Members())
	if len(nodes) == 0 {
		return
	}
	adapter, nearest := t.Adapter, t.endpoint(nodes[0])
	nodes = slices.DeleteFunc(nodes, func(o int) bool { return slices.Contains(subjects, o) })
	for _, o := range nodes[:min(len(nodes), 2)] {
		if source := t.endpoint(o); source != nearest {
			go func() {
				if n, err := adapter.Node(ctx, nearest); err == nil && !n.CatchingUp && n.Height > 1 {
					_, _ = adapter.Commits(ctx, source, n.Height-1, n.Height-1)
				}
			}()
		}
	}
}
