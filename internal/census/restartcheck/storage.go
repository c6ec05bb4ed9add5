package restartcheck

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
)

// persistence is what a pod's spec shows about the node's data directory.
type persistence int

const (
	hidden persistence = iota // a script or the image chooses the directory
	persistent
	ephemeral
)

// storage is where a revision keeps the chain data.
type storage struct {
	persistence
	// problem describes ephemeral storage.
	problem string
	// layout identifies the data's location. Two pods have the same layout if their specs keep the data in the
	// same place.
	layout string
	// managed is true if rollcall-node starts the node, so that no script can move or reset the data.
	managed bool
}

var (
	// startCommand matches the whole command of a script that starts the node.
	startCommand = regexp.MustCompile(`(?m)[^\n;&|]*[ \t]start(?:$|[ \t][^\n;&|]*)`)
	// movesData matches the ways to keep the data outside the home directory.
	movesData = regexp.MustCompile(`(?i)\bln\s+-\w*s|db[_-]dir`)
)

// homeOf returns the home directory of a node; empty if its container does not show it.
func homeOf(c corev1.Container) string {
	line := nodepod.CommandLine(c)
	if nodepod.Runs(c) {
		if home, found := nodepod.HomeFlag(c, line); found {
			return home
		}
		return nodeapi.DefaultHome
	}
	var homes []string
	for _, command := range startCommand.FindAllString(" "+line, -1) {
		home, _ := nodepod.HomeFlag(c, command)
		homes = append(homes, home)
	}
	homes = slices.Compact(homes)
	if len(homes) != 1 {
		return ""
	}
	return homes[0]
}

// mayMoveData reports whether a command or a variable of a pod may put the data outside the home directory.
func mayMoveData(pod *corev1.Pod) bool {
	return slices.ContainsFunc(slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers), func(c corev1.Container) bool {
		return movesData.MatchString(nodepod.CommandLine(c)) || slices.ContainsFunc(c.Env, func(e corev1.EnvVar) bool {
			return movesData.MatchString(e.Name)
		})
	})
}

// storageOf locates the data of a pod. claims are the volume claim templates of its StatefulSet.
func storageOf(pod *corev1.Pod, claims []string) storage {
	c := workload.NodeContainer(pod)
	home := homeOf(c)
	data := path.Join(home, "data")
	s := storage{managed: nodepod.Runs(c)}
	var kept []string
	places := []string{home, c.WorkingDir}
	for _, m := range c.VolumeMounts {
		writable, outlives := classifyVolume(pod, claims, m.Name)
		if writable && !m.ReadOnly {
			places = append(places, fmt.Sprint(m.Name, m.MountPath, outlives, m.SubPath, m.SubPathExpr))
			if outlives {
				kept = append(kept, m.MountPath)
			}
		}
	}
	for _, e := range c.Env {
		if strings.Contains(e.Name, "HOME") {
			places = append(places, e.Name+"="+e.Value)
		}
	}
	slices.Sort(places)
	s.layout = strings.Join(places, "\n")
	switch m := nodepod.MountOf(c, data); {
	case len(kept) == 0:
		s.persistence, s.problem = ephemeral, "container "+c.Name+" mounts no persistent volume"
	case home == "" || mayMoveData(pod):
	case slices.Contains(kept, m.MountPath):
		s.persistence, s.layout = persistent, path.Join(m.Name, m.SubPath, m.SubPathExpr, strings.TrimPrefix(data, m.MountPath))
	case !slices.ContainsFunc(kept, func(dir string) bool { return nodepod.Within(dir, data) }):
		s.persistence, s.problem = ephemeral, fmt.Sprintf("the data directory %s is outside the persistent volume at %s",
			data, strings.Join(kept, " and "))
	}
	return s
}

// classifyVolume reports whether a volume can hold data, and whether that data outlives the pod.
func classifyVolume(pod *corev1.Pod, claims []string, name string) (writable, outlives bool) {
	if slices.Contains(claims, name) { // a claim template replaces a volume with its name
		return true, true
	}
	for _, v := range pod.Spec.Volumes {
		holdsData := v.ConfigMap == nil && v.Secret == nil &&
			v.Projected == nil && v.DownwardAPI == nil && v.Image == nil
		if v.Name == name && holdsData {
			return true, v.EmptyDir == nil && v.Ephemeral == nil && v.CSI == nil
		}
	}
	return false, false
}
