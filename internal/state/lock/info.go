package lock

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// Info is a snapshot of a lock, for display. A hold is the period in which one run (a Workflow, Job or Pod) has the
// lock. The member clusters are the Kubernetes clusters that the lock spans.
type Info struct {
	Name      string          `json:"name"`
	Namespace string          `json:"namespace"`
	ID        string          `json:"id"` // of the current hold, or of the last hold if the lock is free
	Token     int64           `json:"token"`
	Held      bool            `json:"held"`
	Holder    v1alpha1.Holder `json:"holder"` // zero when free
	TTL       time.Duration   `json:"ttl"`
	// AcquiredAt and RenewedAt are by the holder's clock; nil when unknown.
	AcquiredAt *metav1.MicroTime `json:"acquiredAt,omitempty"`
	RenewedAt  *metav1.MicroTime `json:"renewedAt,omitempty"`
	// UnrenewedFor is how long this process has observed no renewal.
	Silent   time.Duration             `json:"silent"`
	Previous []v1alpha1.PreviousHolder `json:"previous,omitempty"`
	// Clusters has one entry per member, sorted by name.
	Clusters []ClusterInfo `json:"clusters"`

	expiresIn time.Duration
}

// ClusterInfo is one member cluster's part of an Info.
type ClusterInfo struct {
	Name   string        `json:"name,omitempty"`
	Token  int64         `json:"token"`
	Holder string        `json:"holder,omitempty"` // in one line; empty when free
	Took   time.Duration `json:"took"`             // the response time
	Error  string        `json:"error,omitempty"`  // why the cluster did not respond
}

// Inspect reads the lock in every member cluster, and changes nothing. Info lists the clusters that did not
// respond. Inspect fails only if no cluster responds.
func (l *Lock) Inspect(ctx context.Context) (Info, error) {
	readings := l.readAll(ctx, l.members)
	if len(answered(readings)) == 0 {
		return Info{}, fmt.Errorf("inspect lock %s: %w", l.name, readings[0].err)
	}
	return l.info(readings), nil
}

// HolderState is the state of a lock and of the run (Workflow, Job or Pod) that holds it.
type Standing struct {
	Info Info
	// RunEndReason describes how the holder's run ended; empty unless it is known to be deleted or finished.
	Over string
	// IsRunAlive is true if the holder's run exists and has not ended. If neither RunEndReason nor IsRunAlive is set,
	// the run's state is unknown, and only the expiry of the TTL can show that the holder is gone.
	Alive bool
}

// IsBusy reports whether the lock is held by a run that may still be in progress.
func (s Standing) Busy() bool { return s.Info.Held && s.Over == "" }

// Summary describes the lock and its holder in one line.
func (s Standing) Line() string { return s.Info.line() }

// InspectHolder is like Inspect, but requires a majority of the clusters, and also checks whether the holder's run
// exists.
func (l *Lock) Look(ctx context.Context) (Standing, error) {
	readings := l.readAll(ctx, l.members)
	if err := l.requireQuorum(readings); err != nil {
		return Standing{}, fmt.Errorf("check lock %s: %w", l.name, err)
	}
	state := Standing{Info: l.info(readings)}
	for _, reading := range answered(readings) {
		if reading.lock != nil && reading.lock.Spec.Holder != nil && reading.lock.Spec.Holder.Run.UID == state.Info.Holder.Run.UID {
			holderRun := l.lookUpRun(ctx, reading)
			state.Over, state.Alive = holderRun.how, holderRun.alive
			break
		}
	}
	return state, nil
}

// summarize summarizes the clusters' responses. It reports the hold that most clusters record, and breaks a tie by
// the highest token.
func (l *Lock) info(readings []view) Info {
	summary := Info{Name: l.name, Namespace: l.members[0].clients.Namespace, TTL: l.ttl}
	votes := map[string]int{}
	var newestLock *v1alpha1.DeploymentLock
	mostVotes := 0
	for _, reading := range readings {
		cluster := ClusterInfo{Name: reading.m.name, Took: reading.took}
		switch {
		case reading.err != nil:
			cluster.Error = reading.err.Error()
		case reading.lock != nil:
			cluster.Token = reading.lock.Spec.Token
			if newestLock == nil || supersedes(reading.lock, newestLock) {
				newestLock = reading.lock
			}
			if holder := reading.lock.Spec.Holder; holder != nil && !reading.leftover {
				cluster.Holder = describeHolder(*holder)
				key := fmt.Sprint(holder.Run.UID, " ", cluster.Token)
				votes[key]++
				if count := votes[key]; count > mostVotes || count == mostVotes && cluster.Token > summary.Token {
					mostVotes = count
					summary.hold(reading)
				}
			}
		}
		summary.Clusters = append(summary.Clusters, cluster)
	}
	if !summary.Held && newestLock != nil {
		summary.Token, summary.Previous = newestLock.Spec.Token, newestLock.Status.Previous
	}
	summary.ID = ID(l.name, summary.Token)
	return summary
}

// supersedes reports whether lock object a is newer than b: a has a higher token, or the same token while b still shows
// a holder.
func supersedes(a, b *v1alpha1.DeploymentLock) bool {
	return a.Spec.Token > b.Spec.Token || a.Spec.Token == b.Spec.Token && b.Spec.Holder != nil
}

func (i *Info) hold(reading view) {
	spec := reading.lock.Spec
	i.Held, i.Holder, i.Token, i.TTL = true, *spec.Holder, spec.Token, ttlOf(reading.lock)
	i.AcquiredAt, i.RenewedAt, i.Previous = spec.AcquiredAt, spec.RenewedAt, reading.lock.Status.Previous
	i.Silent, i.expiresIn = reading.unchangedFor, max(ttlOf(reading.lock)-reading.unchangedFor, 0)
}

func (i *Info) line() string {
	if !i.Held {
		return fmt.Sprintf("lock %s is free, last ID %s", i.Name, i.ID)
	}
	return fmt.Sprintf("%s held by %s, operation %s, step %s",
		i.ID, describeHolder(i.Holder), cmp.Or(i.Holder.Operation, "unknown"), cmp.Or(i.Holder.Step, "unknown"))
}

func (i *Info) expiry() string {
	return fmt.Sprintf("%s unless renewed (TTL %s, no renewal seen for %s)",
		formatDuration(i.expiresIn), formatDuration(i.TTL), formatDuration(i.Silent))
}

// BusyError reports that another run holds the lock.
type BusyError struct {
	Info   Info
	Waited time.Duration
}

// Error describes the holder, and how to inspect the lock, wait for it or force-unlock it.
func (e *BusyError) Error() string {
	i, b := e.Info, new(strings.Builder)
	fmt.Fprintf(b, "lock %s in namespace %s is held by another run; nothing was changed", i.Name, i.Namespace)
	if e.Waited >= time.Second {
		fmt.Fprintf(b, "; waited %s", formatDuration(e.Waited))
	}
	i.rows(b)
	return b.String()
}

// Commands returns the commands in the text of Error.
func (e *BusyError) Commands() []remedy.Command { return e.Info.Commands() }

// String describes the holder and the user's options, or reports that the lock is free.
func (i Info) String() string {
	b := new(strings.Builder)
	fmt.Fprintf(b, "lock %s in namespace %s is ", i.Name, i.Namespace)
	if !i.Held {
		fmt.Fprintf(b, "free (last token %d)", i.Token)
		return b.String()
	}
	b.WriteString("held")
	i.rows(b)
	return b.String()
}

func (i *Info) rows(b *strings.Builder) {
	row(b, "ID", i.ID)
	row(b, "Token", fmt.Sprint(i.Token))
	if holder := i.Holder; i.Held {
		row(b, "Holder", cmp.Or(holder.User, "unknown"))
		row(b, "Host", holder.Host)
		row(b, "Pod", holder.Pod)
		row(b, "Run", strings.TrimSpace(holder.Run.Kind+" "+holder.Run.Name+" (uid "+holder.Run.UID+")"))
		row(b, "Operation", holder.Operation)
		row(b, "Step", holder.Step)
		row(b, "Reason", holder.Reason)
		row(b, "Since", formatTime(i.AcquiredAt))
		row(b, "Renewed", formatTime(i.RenewedAt))
		row(b, "Expires in", i.expiry())
	}
	for _, c := range i.Clusters {
		switch {
		case c.Name == "":
		case c.Error != "":
			row(b, "Cluster", c.Name+": no response: "+c.Error)
		default:
			row(b, "Cluster", fmt.Sprintf("%s: %s, token %d, responded in %s", c.Name, cmp.Or(c.Holder, "free"), c.Token, formatDuration(c.Took)))
		}
	}
	row(b, "To inspect", i.inspect().String())
	row(b, "To wait", "run again with --lock-wait 10m (kubectl rollcall), -p lockWait=10m (argo submit) or ROLLCALL_LOCK_WAIT=10m")
	row(b, "To unlock", i.unlock().String()+" (only if the run is stuck; this fences the run)")
}

func (i *Info) inspect() remedy.Command {
	return remedy.Kubectl("get deploymentlock %s -o yaml", i.Name).In(i.Namespace)
}

func (i *Info) unlock() remedy.Command { return remedy.ForceUnlock(i.ID).In(i.Namespace) }

// Commands returns the commands in the text of String.
func (i Info) Commands() []remedy.Command { return []remedy.Command{i.inspect(), i.unlock()} }

// writeRow writes a labelled line, unless the value is empty.
func row(b *strings.Builder, name, value string) {
	if value != "" {
		fmt.Fprintf(b, "\n  %-11s %s", name+":", value)
	}
}

func (l *Lock) refusal(info *Info, waited time.Duration) error {
	return &fault.Error{Code: fault.LockBusy, Err: &BusyError{Info: *info, Waited: waited}}
}

// formatTime formats a timestamp that the holder wrote.
func formatTime(t *metav1.MicroTime) string {
	if t == nil {
		return ""
	}
	return t.UTC().Format(time.RFC3339) + " (holder's clock)"
}

// formatDuration rounds a duration to seconds, or more finely if it is below ten seconds.
func formatDuration(d time.Duration) string {
	switch {
	case d < 0:
		d = 0
	case d < 10*time.Millisecond:
		d = d.Round(10 * time.Microsecond)
	case d < 10*time.Second:
		d = d.Round(100 * time.Millisecond)
	default:
		d = d.Round(time.Second)
	}
	return d.String()
}
