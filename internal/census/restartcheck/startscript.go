package restartcheck

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/script"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/redact"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file finds a command that erases the chain data at every start of a pod. It reads the pod's spec and its ConfigMaps, but not the
// image. A command under a condition does not count, because many scripts clear a volume once, before they initialize it.

// resetCommands are the subcommands of a chain binary that delete the blocks or the signing state.
var resetCommands = []string{"unsafe-reset-all", "unsafe_reset_all", "reset-state", "unsafe-reset-priv-validator", "unsafe_reset_priv_validator"}

// checkStartScript checks that the next pod does not erase the data that it finds.
func (in *checkInput) checkStartScript(ctx context.Context) (diag.Finding, error) {
	if in.nodeState.Pod == nil {
		return diag.Finding{}, nil
	}
	pod, err := in.PodFromRevision(ctx, in.Ordinal, in.Revision)
	if err != nil {
		return diag.Finding{}, err
	}
	start := podStart{pod: pod, claims: in.nodeState.VolumeClaimNames, texts: map[string]map[string]string{}}
	for _, name := range workload.NodeConfigMaps(pod) {
		info, err := in.referencedObject(ctx, in.Ordinal, workload.Reference{Kind: workload.KindConfigMap, Name: name})
		if err != nil {
			return diag.Finding{}, err
		}
		start.texts[name] = info.texts
	}
	container, command := start.findErasure()
	if command == "" {
		return diag.Finding{}, nil
	}
	return in.unlessDataLossAccepted(diag.Finding{
		Severity: diag.Failed,
		Message:  fmt.Sprintf("container %s erases the chain data or the signing state at each start: %s", container, redact.Line(command)),
		Advice: remedy.New("%s, or accept the loss of the data: %s", remedy.FixTemplate.WithText("remove that command from the script"),
			AcceptDataLossCommand(in.Network, in.NodeStates.Layout.Name(in.Ordinal))),
	}), nil
}

// podStart has what a pod runs before its node.
type podStart struct {
	pod    *corev1.Pod
	claims []string                     // the claim templates of its StatefulSet
	texts  map[string]map[string]string // by ConfigMap and entry
}

// findErasure returns the first command that erases the node's data, and its container.
func (p podStart) findErasure() (container, command string) {
	node := p.withVariables(workload.NodeContainer(p.pod))
	homes := p.homesOf(node)
	for _, c := range append(slices.Clone(p.pod.Spec.InitContainers), node) {
		for _, call := range p.callsOf(p.withVariables(c)) {
			if p.erases(c, call, homes) {
				return c.Name, strings.Join(call.Words, " ")
			}
		}
	}
	return "", ""
}

func (p podStart) callsOf(container corev1.Container) []script.Call {
	return script.Unconditional(container, func(file string) (string, bool) {
		mount := nodepod.MountOf(container, file)
		return p.fileOf(mount.Name, path.Join(mount.SubPath, strings.TrimPrefix(file, mount.MountPath)))
	})
}

// homesOf returns the places that may be the node's home. If nothing names it, it may be the root of any persistent volume.
func (p podStart) homesOf(node corev1.Container) (homes []string) {
	for _, call := range p.callsOf(node) {
		if home, found := nodepod.HomeArgument(call.Words); found && slices.Contains(call.Words, "start") {
			return []string{p.placeOf(node, call.Path(home))}
		}
	}
	if home := homeOf(node); home != "" {
		return []string{p.placeOf(node, home)}
	}
	for _, variable := range node.Env {
		if strings.HasSuffix(variable.Name, "_HOME") {
			homes = append(homes, p.placeOf(node, variable.Value))
		}
	}
	for _, mount := range node.VolumeMounts {
		homes = append(homes, p.placeOf(node, mount.MountPath))
	}
	return homes
}

// placeOf returns a file as VOLUME:/PATH, which is the same in all containers. A path with an unknown variable stays as it is. The
// result is empty for a file that does not outlive the pod.
func (p podStart) placeOf(container corev1.Container, file string) string {
	if strings.HasPrefix(file, "$") || strings.HasPrefix(file, "~") {
		return file
	}
	mount := nodepod.MountOf(container, file)
	if _, outlivesPod := classifyVolume(p.pod, p.claims, mount.Name); !outlivesPod {
		return ""
	}
	return path.Join(mount.Name+":", mount.SubPath, mount.SubPathExpr, strings.TrimPrefix(file, mount.MountPath))
}

func (p podStart) erases(container corev1.Container, call script.Call, homes []string) bool {
	if slices.ContainsFunc(call.Words[1:], func(word string) bool { return slices.Contains(resetCommands, word) }) && call.Words[0] != "echo" {
		home, isNamed := nodepod.HomeArgument(call.Words)
		return !isNamed || p.placeOf(container, call.Path(home)) != ""
	}
	if path.Base(call.Words[0]) != "rm" {
		return false
	}
	return slices.ContainsFunc(call.Words[1:], func(argument string) bool {
		pattern := p.placeOf(container, call.Path(argument))
		return pattern != "" && !strings.HasPrefix(argument, "-") && slices.ContainsFunc(homes, func(home string) bool { return matchesData(pattern, home) })
	})
}

// matchesData reports whether a shell pattern matches the blocks or the signing state in a home, or a directory above them.
func matchesData(pattern, home string) bool {
	for _, file := range []string{"data/blockstore.db", "data/priv_validator_state.json"} {
		for place := path.Join(home, file); home != "" && place != "." && place != "/"; place = path.Dir(place) {
			isHidden := strings.HasPrefix(path.Base(place), ".") && !strings.HasPrefix(path.Base(pattern), ".") // * skips such a name
			if matches, _ := path.Match(pattern, place); matches && !isHidden {
				return true
			}
		}
	}
	return false
}

// fileOf returns a file of a volume that has ConfigMaps.
func (p podStart) fileOf(volume, file string) (text string, found bool) {
	read := func(name string, items []corev1.KeyToPath) {
		entry := strings.TrimPrefix(file, "/")
		if i := slices.IndexFunc(items, func(item corev1.KeyToPath) bool { return item.Path == entry }); i >= 0 {
			entry = items[i].Key
		}
		text = cmp.Or(text, p.texts[name][entry])
	}
	for _, v := range p.pod.Spec.Volumes {
		if v.Name == volume && v.ConfigMap != nil {
			read(v.ConfigMap.Name, v.ConfigMap.Items)
		} else if v.Name == volume && v.Projected != nil {
			for _, source := range v.Projected.Sources {
				if source.ConfigMap != nil {
					read(source.ConfigMap.Name, source.ConfigMap.Items)
				}
			}
		}
	}
	return text, text != ""
}

// withVariables returns a container with the values of the variables that it takes from ConfigMaps.
func (p podStart) withVariables(container corev1.Container) corev1.Container {
	var all []corev1.EnvVar
	for _, from := range container.EnvFrom {
		if from.ConfigMapRef != nil {
			for _, entry := range slices.Sorted(maps.Keys(p.texts[from.ConfigMapRef.Name])) {
				all = append(all, corev1.EnvVar{Name: from.Prefix + entry, Value: p.texts[from.ConfigMapRef.Name][entry]})
			}
		}
	}
	for _, variable := range container.Env {
		if from := variable.ValueFrom; from != nil && from.ConfigMapKeyRef != nil {
			if value, isKnown := p.texts[from.ConfigMapKeyRef.Name][from.ConfigMapKeyRef.Key]; isKnown {
				variable = corev1.EnvVar{Name: variable.Name, Value: value}
			}
		}
		all = append(all, variable)
	}
	container.Env, container.EnvFrom = all, nil
	return container
}
