// Package lock implements the lock that allows one run at a time on a validator network, in one
// Kubernetes cluster or across several (the member clusters). A run is the Workflow, Job or Pod
// that carries out an operation, and a hold is the period in which one run has the lock. The lock
// of a terminated run is taken over automatically.
//
// # Guarantees
//
//   - Every acquisition gets a higher token than all earlier ones. This fencing token accompanies
//     every change to a cluster or to the chain, so that a stale run is rejected. The API server
//     checks the token with CEL rules. A chain cannot check it, so a run calls Hold.Check before it
//     sends a transaction, and records the token in the transaction's memo.
//   - Two runs never get the same token, and never both hold a majority of the member clusters.
//     Every write is a compare-and-swap on resourceVersion.
//   - A holder that renews keeps the lock. Another run takes over in only three cases: the
//     holder's Workflow, Job or Pod (by UID) is deleted or finished; the waiting run has seen no
//     renewal for a full TTL on its own monotonic clock; or a user has run force-unlock. Wall clock
//     times are informational.
//   - A run detects that it has lost the lock: Check fails, and the context of KeepRenewed is cancelled
//     with the cause. This happens within one renewal period after the loss becomes visible, or
//     after two thirds of the TTL without a renewal.
//   - The lock is re-entrant: the same run UID gets the same token again.
//   - The write that ends a hold also records how it ended.
//   - Every API request has a timeout shorter than the renewal period.
//
// # Limitations
//
//   - The lock cannot stop a change that is in flight when the lock is lost. The receiver must
//     reject it by its token.
//   - Deleting the DeploymentLock loses its token. Options.HighestKnownToken recovers the token
//     from the ValidatorNetwork, so a run must write its token there before any other change.
//   - Clocks may differ by any offset, but must advance at about the same rate. A holder stops
//     after two thirds of the TTL, and other runs take over after the full TTL.
//   - A monotonic clock may pause while its host is suspended. Such a holder detects the loss only
//     at its next Check or renewal.
//   - Two member lists without a common cluster do not exclude each other.
//
// # Multiple clusters
//
// A run holds a lock across n clusters if it holds floor(n/2)+1 of the objects with one token. If a cluster was
// unreachable during an acquisition, the next renewal writes the hold there. A run that might still hold the lock,
// but cannot reach enough clusters to verify that, fails instead of acquiring the lock again with a new token.
//
// The list of member clusters has a version number, its generation. The first run with a new list must take the lock
// in all clusters of the new list, and in a majority of the previous list. Only then does the new list take effect,
// and runs that use the previous list are refused from then on.
package lock
