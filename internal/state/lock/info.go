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
	ID        string          `json:"id"`    // of the current hold, or of the last hold if the lock is free
	Token     int64           `json:"token"` // the fencing token, which rises with each acquisition
	IsHeld    bool            `json:"held"`
	Holder    v1alpha1.Holder `json:"holder"` // zero when free
	TTL       time.Duration   `json:"ttl"`
	// AcquiredAt and RenewedAt come from the holder's clock; nil when unknown.
	AcquiredAt *metav1.MicroTime `json:"acquiredAt,omitempty"`
	RenewedAt  *metav1.MicroTime `json:"renewedAt,omitempty"`
	// UnrenewedFor is how long this process has observed no renewal.
	UnrenewedFor time.Duration             `json:"silent"`
	Previous     []v1alpha1.PreviousHolder `json:"previous,omitempty"`
	// Clusters has one entry per member cluster, sorted by name.
	Clusters []ClusterInfo `json:"clusters"`

	expiresIn time.Duration // the time until another run can take over, unless the holder renews the lock
}

// ClusterInfo is one member cluster's part of an Info.
type ClusterInfo struct {
	Name         string        `json:"name,omitempty"`
	Token        int64         `json:"token"`
	Holder       string        `json:"holder,omitempty"` // a one-line description of the holder; empty if the lock is free
	ResponseTime time.Duration `json:"took"`             // how long the read took
	Error        string        `json:"error,omitempty"`  // why the cluster did not respond
}

// Inspect reads the lock in every member cluster, and changes nothing. Info lists the clusters that did not
// respond. Inspect fails only if no cluster responds.
func (l *Lock) Inspect(ctx context.Context) (Info, error) {
	readings := l.readAll(ctx, l.members)
	if len(successfulReadings(readings)) == 0 {
		return Info{}, fmt.Errorf("inspect lock %s: %w", l.name, readings[0].err)
	}
	return l.summarize(readings), nil
}

// HolderState is the state of a lock and of the run (Workflow, Job or Pod) that holds it.
type HolderState struct {
	Info Info
	// RunEndReason describes how the holder's run ended; empty unless it is known to be deleted or finished.
	RunEndReason string
	// IsRunAlive is true if the holder's run exists and has not ended. If neither RunEndReason nor IsRunAlive is set,
	// the run's state is unknown, and only the expiry of the TTL can show that the holder is gone.
	IsRunAlive bool
}

// IsBusy reports whether the lock is held by a run that might still be in progress.
func (s HolderState) IsBusy() bool { return s.Info.IsHeld && s.RunEndReason == "" }

// Summary describes the lock and its holder in one line.
func (s HolderState) Summary() string { return s.Info.summary() }

// InspectHolder is like Inspect, but requires a majority of the clusters, and also checks whether the holder's run
// exists.
func (l *Lock) InspectHolder(ctx context.Context) (HolderState, error) {
	readings := l.readAll(ctx, l.members)
	if err := l.requireQuorum(readings); err != nil {
		return HolderState{}, fmt.Errorf("check lock %s: %w", l.name, err)
	}
	state := HolderState{Info: l.summarize(readings)}
	for _, reading := range successfulReadings(readings) {
		if reading.lock != nil && reading.lock.Spec.Holder != nil && reading.lock.Spec.Holder.Run.UID == state.Info.Holder.Run.UID {
			holderRun := l.lookUpRun(ctx, reading)
			state.RunEndReason, state.IsRunAlive = holderRun.endReason, holderRun.alive
			break
		}
	}
	return state, nil
}

// summarize combines the clusters' responses into one Info. It reports the hold that most clusters record, and breaks a
// tie by the highest token.
func (l *Lock) summarize(readings []lockReading) Info {
	summary := Info{Name: l.name, Namespace: l.members[0].clients.Namespace, TTL: l.ttl}
	votes := map[string]int{}
	var newestLock *v1alpha1.DeploymentLock
	mostVotes := 0
	for _, reading := range readings {
		cluster := ClusterInfo{Name: reading.cluster.name, ResponseTime: reading.responseTime}
		switch {
		case reading.err != nil:
			cluster.Error = reading.err.Error()
		case reading.lock != nil:
			cluster.Token = reading.lock.Spec.Token
			if newestLock == nil || supersedes(reading.lock, newestLock) {
				newestLock = reading.lock
			}
			if holder := reading.lock.Spec.Holder; holder != nil && !reading.isLeftover {
				cluster.Holder = describeHolder(*holder)
				key := fmt.Sprint(holder.Run.UID, " ", cluster.Token)
				votes[key]++
				if count := votes[key]; count > mostVotes || count == mostVotes && cluster.Token > summary.Token {
					mostVotes = count
					summary.setHolder(reading)
				}
			}
		}
		summary.Clusters = append(summary.Clusters, cluster)
	}
	if !summary.IsHeld && newestLock != nil {
		summary.Token, summary.Previous = newestLock.Spec.Token, newestLock.Status.Previous
	}
	summary.ID = ID(l.name, summary.Token)
	return summary
}

// supersedes reports whether lock object a is newer than b, the object of another cluster. The higher token is newer.
// A release does not change the token. So with equal tokens, a counts as newer if b still shows a holder, because b's
// cluster might have missed the release.
func supersedes(a, b *v1alpha1.DeploymentLock) bool {
	return a.Spec.Token > b.Spec.Token || a.Spec.Token == b.Spec.Token && b.Spec.Holder != nil
}

func (i *Info) setHolder(reading lockReading) {
	spec := reading.lock.Spec
	i.IsHeld, i.Holder, i.Token, i.TTL = true, *spec.Holder, spec.Token, ttlOf(reading.lock)
	i.AcquiredAt, i.RenewedAt, i.Previous = spec.AcquiredAt, spec.RenewedAt, reading.lock.Status.Previous
	i.UnrenewedFor, i.expiresIn = reading.unchangedFor, max(ttlOf(reading.lock)-reading.unchangedFor, 0)
}

func (i *Info) summary() string {
	if !i.IsHeld {
		return fmt.Sprintf("lock %s is free, last ID %s", i.Name, i.ID)
	}
	return fmt.Sprintf("%s held by %s, operation %s, step %s",
		i.ID, describeHolder(i.Holder), cmp.Or(i.Holder.Operation, "unknown"), cmp.Or(i.Holder.Step, "unknown"))
}

func (i *Info) describeExpiry() string {
	return fmt.Sprintf("%s unless renewed (TTL %s, no renewal seen for %s)",
		formatDuration(i.expiresIn), formatDuration(i.TTL), formatDuration(i.UnrenewedFor))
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
	i.writeRows(b)
	return b.String()
}

// Commands returns the commands in the text of Error.
func (e *BusyError) Commands() []remedy.Command { return e.Info.Commands() }

// String describes the holder and the user's options, or reports that the lock is free.
func (i Info) String() string {
	b := new(strings.Builder)
	fmt.Fprintf(b, "lock %s in namespace %s is ", i.Name, i.Namespace)
	if !i.IsHeld {
		fmt.Fprintf(b, "free (last token %d)", i.Token)
		return b.String()
	}
	b.WriteString("held")
	i.writeRows(b)
	return b.String()
}

func (i *Info) writeRows(b *strings.Builder) {
	writeRow(b, "ID", i.ID)
	writeRow(b, "Token", fmt.Sprint(i.Token))
	if holder := i.Holder; i.IsHeld {
		writeRow(b, "Holder", cmp.Or(holder.User, "unknown"))
		writeRow(b, "Host", holder.Host)
		writeRow(b, "Pod", holder.Pod)
		writeRow(b, "Run", strings.TrimSpace(holder.Run.Kind+" "+holder.Run.Name+" (uid "+holder.Run.UID+")"))
		writeRow(b, "Operation", holder.Operation)
		writeRow(b, "Step", holder.Step)
		writeRow(b, "Reason", holder.Reason)
		writeRow(b, "Since", formatTime(i.AcquiredAt))
		writeRow(b, "Renewed", formatTime(i.RenewedAt))
		writeRow(b, "Expires in", i.describeExpiry())
	}
	for _, c := range i.Clusters {
		switch {
		case c.Name == "":
		case c.Error != "":
			writeRow(b, "Cluster", c.Name+": no response: "+c.Error)
		default:
			writeRow(b, "Cluster", fmt.Sprintf("%s: %s, token %d, responded in %s", c.Name, cmp.Or(c.Holder, "free"), c.Token, formatDuration(c.ResponseTime)))
		}
	}
	writeRow(b, "To inspect", i.inspectCommand().String())
	writeRow(b, "To wait", "run again with --lock-wait 10m (kubectl rollcall), -p lockWait=10m (argo submit) or ROLLCALL_LOCK_WAIT=10m")
	writeRow(b, "To unlock", i.unlockCommand().String()+" (only if the run is stuck; this fences the run)")
}

func (i *Info) inspectCommand() remedy.Command {
	return remedy.Kubectl("get deploymentlock %s -o yaml", i.Name).InNamespace(i.Namespace)
}

func (i *Info) unlockCommand() remedy.Command {
	return remedy.ForceUnlock(i.ID).InNamespace(i.Namespace)
}

// Commands returns the commands in the text of String.
func (i Info) Commands() []remedy.Command {
	return []remedy.Command{i.inspectCommand(), i.unlockCommand()}
}

// writeRow writes a labelled line, unless the value is empty.
func writeRow(b *strings.Builder, name, value string) {
	if value != "" {
		fmt.Fprintf(b, "\n  %-11s %s", name+":", value)
	}
}

func (l *Lock) busyError(info *Info, waited time.Duration) error {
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
