package remedy

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/operation"
)

// This file has a constructor for every kubectl rollcall command that advice can suggest. A constructor does not run
// anything. It returns the command as data, and its comment describes what the command does when the user runs it. An
// argument in capitals, such as "IMAGE", is a placeholder that the user must fill in. A test of the plugin checks
// that each command parses.

// Run does not execute anything: it returns the command that submits the named operation. A required argument is
// printed as a placeholder until WithParameter sets it.
func Run[T ~string](name T, values operation.Values) Command {
	op := operation.Get(name)
	c := Command{Type: TypeOperation, Name: cmp.Or(op.Command.Name, string(name))}
	if p, _ := op.Parameter(op.Command.Argument); p.Required {
		c = c.WithParameter(p.Name, strings.TrimSuffix(op.Command.ArgsUsage, "..."))
	}
	for parameter, value := range values {
		c = c.WithParameter(parameter, value)
	}
	return c
}

// On returns the command that submits an operation for the named validators. The names are ignored if the operation
// accepts none.
func On(op string, names ...string) Command {
	return Run(op, operation.Values{operation.ParamNames: strings.Join(names, ",")})
}

// Roll restarts the named validators. Without names, it restarts all validators.
func Roll(names ...string) Command { return On(operation.Roll, names...) }

// RollOutdated deploys a staged change, to the named nodes or to all nodes that lack it.
func RollOutdated(names ...string) Command {
	return Roll(names...).WithParameter(operation.ParamOutdated, true)
}

// Remove unstakes validators.
func Remove(names ...string) Command { return On(operation.Remove, names...) }

// Replace stakes new validators in place of the named validators.
func Replace(names ...string) Command { return On(operation.Replace, names...) }

// Resync replaces the chain data of a node.
func Resync(name string) Command { return On(operation.Resync, name) }

// Unjail unjails a validator.
func Unjail(name string) Command { return On(operation.Unjail, name) }

// Rotate registers the new consensus key of a validator.
func Rotate(name string) Command { return On(operation.Rotate, name) }

// Handover moves a validator's consensus key to a remote signer, or to another ValidatorNetwork on the same chain.
func Handover(name string) Command { return On(operation.Handover, name) }

// Scale sets the number of validators.
func Scale[N int | int32](count N) Command {
	return ScaleN().WithParameter(operation.ParamValidators, count)
}

// ScaleN is Scale with a placeholder for the number of validators.
func ScaleN() Command { return Run(operation.ScaleUp, nil) }

// Upgrade deploys a chain upgrade whose image is already specified.
func Upgrade() Command { return Run(operation.Upgrade, nil) }

// UpgradeTo deploys an upgrade with an image.
func UpgradeTo(image string) Command { return Upgrade().WithParameter(operation.ParamImage, image) }

// Recover restarts a halted chain.
func Recover() Command { return Run(operation.Recover, nil) }

// RecoverWith restarts a halted chain with the given image. If image is empty, it is the same as Recover.
func RecoverWith(image string) Command { return Recover().WithParameter(operation.ParamImage, image) }

func plugin(name string, args ...string) Command {
	return Command{Type: TypePlugin, Name: name, Args: operation.ShellJoin(args...)}
}

// Doctor checks the installation and the network.
func Doctor() Command { return plugin("doctor") }

// Status prints the state of the network.
func Status() Command { return plugin("status") }

// Board serves the dashboard on a port.
func Board(port int) Command { return plugin("board", "--port", strconv.Itoa(port)) }

// Reinstate takes validators off the retired list (the validators that a user has removed by name), so that the network
// stakes and runs them again.
func Reinstate(names ...string) Command { return plugin("reinstate", names...) }

// AddCandidate generates and funds the keys of a new validator.
func AddCandidate(name string) Command { return plugin("add-candidate", name, "--from", "ACCOUNT") }

// RestoreCandidate is the command add-candidate for a validator whose keys already exist. The command then generates
// no keys, and only repeats its edits of the workload.
func RestoreCandidate(name string) Command { return plugin("add-candidate", name) }

// PrintRBAC prints the RBAC objects that Rollcall's Jobs and Workflows need.
func PrintRBAC() Command { return plugin("rbac") }

// ApplyRBAC applies the RBAC objects that Rollcall's Jobs and Workflows need.
func ApplyRBAC() Command { return plugin("rbac", "--apply") }

// AddCluster adds a Kubernetes cluster to a network that spans several clusters, or renews its credentials.
func AddCluster(cluster string) Command { return plugin("clusters add", cluster) }

// ShowTx prints a validator's transaction that waits for an offline signature.
func ShowTx(name string) Command { return plugin("tx show", name) }

// SubmitTx submits a signed transaction.
func SubmitTx(file string) Command { return plugin("tx submit", file) }

// UpdateCRDs applies the CRDs of the plugin's version.
func UpdateCRDs() Command {
	return plugin("new definitions").PipedTo("kubectl apply --server-side -f -")
}

// ForceCRDs is UpdateCRDs for CRDs that another tool has installed.
func ForceCRDs() Command {
	return UpdateCRDs().PipedTo("kubectl apply --server-side --force-conflicts -f -")
}

// WatchStatus prints the state of the network until it is interrupted.
func WatchStatus() Command { return plugin("status", "-w") }

// Verify checks that the validators sign.
func Verify() Command { return plugin("verify") }

// History lists the operations.
func History() Command { return plugin("history") }

// Follow prints the progress of a running operation, such as job/NAME.
func Follow(run string) Command { return plugin("follow", run) }

// AwaitLock waits until no operation holds the network's lock.
func AwaitLock() Command { return plugin("lock", "--wait", "10m") }

// ForceUnlock releases the network's lock, if it is still held under the given ID.
func ForceUnlock(id string) Command { return plugin("force-unlock", id, "--reason", "TEXT") }

// Adopt makes Rollcall manage validators that are already running.
func Adopt() Command { return plugin("adopt") }

// AdoptDryRun prints which operations work on each node.
func AdoptDryRun() Command { return plugin("adopt", "--dry-run") }

// PauseRollouts configures a network's StatefulSets so that a new pod template restarts no pod. It uses the command
// adopt, with a flag that keeps it from also adopting non-validator nodes.
func PauseRollouts() Command { return plugin("adopt", "--no-followers") }

// AdoptSpare adopts a chain node that is not a validator yet, but can be staked later.
func AdoptSpare(name string) Command { return plugin("adopt", "--spare", name) }

// ForgetChain removes the records of a chain that was reset.
func ForgetChain() Command { return plugin("forget-chain") }

// Restore restores a backup.
func Restore() Command { return plugin("restore", "BACKUP", "--identity", "FILE") }

// ShowOnlyTx is ShowTx without a validator's name. It works if exactly one transaction waits for a signature.
func ShowOnlyTx() Command { return plugin("tx show") }

// NewDevnet prints the manifest of a new chain.
func NewDevnet() Command { return plugin("new devnet").WithoutCallerFlags() }

// NewNode prints the manifest of nodes that join a chain.
func NewNode() Command { return plugin("new node").WithoutCallerFlags() }

// ListProfiles lists the built-in chains.
func ListProfiles() Command { return plugin("profile list").WithoutCallerFlags() }

// ShowProfile prints the profile of a built-in chain.
func ShowProfile(name string) Command { return plugin("profile show", name).WithoutCallerFlags() }

// AddClusterAt is like AddCluster, with the address at which pods reach that cluster's API server.
func AddClusterAt(cluster, server string) Command {
	return plugin("clusters add", cluster, "--server", server)
}

// Lock prints the holder of the lock.
func Lock() Command { return plugin("lock") }

// Backup prints a backup.
func Backup() Command { return plugin("backup") }
