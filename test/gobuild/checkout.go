package gobuild

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// Checkout finds the folder of the main module from the working directory, which for a test
// is the folder of its package.
func Checkout() (string, error) {
	start, err := os.Getwd()
	if err != nil {
		return "", fmt.Errorf("find checkout: %w", err)
	}
	for dir := start; ; dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "test", "gobuild")); err == nil {
			return dir, nil
		}
		if dir == filepath.Dir(dir) {
			return "", fmt.Errorf("find checkout: none above %s; run from the checkout", start)
		}
	}
}

// Own is a program of the main module, by its folder there.
func Own(folder string) Target {
	t := Target{Name: filepath.Base(folder), Dir: folder, Package: "."}
	top := strings.Repeat("../", strings.Count(folder, "/")+1)
	for _, name := range []string{"api", "internal", "steps", "manifests", "workflows", "test/localnet", "test/gobuild", "embed.go", "go.mod", "go.sum"} {
		t.Sources = append(t.Sources, top+name)
	}
	return t
}
