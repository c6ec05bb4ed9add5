package gobuild

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// program makes a module with one program.
func program(t *testing.T) Target {
	t.Helper()
	dir := t.TempDir()
	write(t, dir, "p/go.mod", "module example.com/hello\n\ngo 1.27\n")
	write(t, dir, "p/main.go", "package main\n\nfunc main() { print(said, to) }\n")
	write(t, dir, "p/said.go", "package main\n\nconst said = \"hello\"\n\nvar to = \"\"\n")
	write(t, dir, "else/said.go", "package main\n\nconst said = \"hello from elsewhere\"\n\nvar to = \"\"\n")
	write(t, dir, "else/overlay.json", `{"Replace": {"said.go": "../else/said.go"}}`)
	return Target{Name: "hello", Dir: filepath.Join(dir, "p"), Package: ".", Sources: []string{"../else"}}
}

func write(t *testing.T, dir, name, content string) {
	t.Helper()
	path := filepath.Join(dir, name)
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
	require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
}

func builder(t *testing.T) Builder {
	t.Helper()
	return Builder{Dir: t.TempDir(), Log: t.Logf}
}

func TestDigest(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change func(*testing.T, *Target)
		same   bool
	}{
		"nothing changed":                      {func(*testing.T, *Target) {}, true},
		"it is in another folder":              {func(t *testing.T, x *Target) { *x = program(t) }, true},
		"a test changed":                       {func(t *testing.T, x *Target) { write(t, x.Dir, "main_test.go", "package main\n") }, true},
		"a document changed":                   {func(t *testing.T, x *Target) { write(t, x.Dir, "README.md", "# Hello\n") }, true},
		"a source changed":                     {func(t *testing.T, x *Target) { write(t, x.Dir, "main.go", "package main\n\nfunc main() {}\n") }, false},
		"a source was added":                   {func(t *testing.T, x *Target) { write(t, x.Dir, "b/b.go", "package b\n") }, false},
		"a file to embed was added":            {func(t *testing.T, x *Target) { write(t, x.Dir, "b.yaml", "a: b\n") }, false},
		"a dependency changed":                 {func(t *testing.T, x *Target) { write(t, x.Dir, "go.sum", "x v1 h1:y=\n") }, false},
		"a module that may replace one, too":   {func(t *testing.T, x *Target) { write(t, x.Dir, "sub/go.mod", "module sub\n") }, false},
		"a source elsewhere changed":           {func(t *testing.T, x *Target) { write(t, x.Dir, "../else/said.go", "package main\n") }, false},
		"a link-time value changed":            {func(_ *testing.T, x *Target) { x.Variables = []string{"main.to= you"} }, false},
		"it is built with another flag":        {func(_ *testing.T, x *Target) { x.Flags = []string{"-tags=x"} }, false},
		"another package of it is built":       {func(_ *testing.T, x *Target) { x.Package = "./b" }, false},
		"it is built with C code":              {func(_ *testing.T, x *Target) { x.Cgo = true }, false},
		"sources elsewhere are looked at less": {func(_ *testing.T, x *Target) { x.Sources = nil }, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			target := program(t)
			before, err := target.digest(t.Context())
			require.NoError(t, err)
			c.change(t, &target)
			after, err := target.digest(t.Context())
			require.NoError(t, err)
			require.Equal(t, c.same, before == after)
		})
	}
}

func TestBuildOnceForManyCallers(t *testing.T) {
	t.Parallel()
	target, b := program(t), builder(t)
	target.Variables = []string{"main.to=you"}
	var wg sync.WaitGroup
	paths, built := make([]string, 4), make([]bool, 4)
	for i := range paths {
		wg.Go(func() {
			path, cached, err := b.Build(t.Context(), target)
			if err != nil {
				t.Error(err)
			}
			paths[i], built[i] = path, !cached
		})
	}
	wg.Wait()
	require.Equal(t, []string{paths[0], paths[0], paths[0], paths[0]}, paths)
	require.Len(t, paths[0], len(filepath.Join(b.Dir, "hello-"))+digits)
	times := 0
	for _, one := range built {
		if one {
			times++
		}
	}
	require.Equal(t, 1, times, "builds")
	requireSays(t, paths[0], "helloyou")

	other := target
	other.Name, other.Flags = "hello-elsewhere", []string{"-overlay=../else/overlay.json"}
	path, _, err := b.Build(t.Context(), other)
	require.NoError(t, err)
	requireSays(t, path, "hello from elsewhereyou")
}

func requireSays(t *testing.T, program, want string) {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), program).CombinedOutput()
	require.NoError(t, err)
	require.Equal(t, want, string(out))
}

func TestSeveralPackagesInOneFolder(t *testing.T) {
	t.Parallel()
	target, b := program(t), builder(t)
	write(t, target.Dir, "cmd/a/main.go", "package main\n\nfunc main() { print(\"a\") }\n")
	write(t, target.Dir, "cmd/b/main.go", "package main\n\nfunc main() { print(\"b\") }\n")
	target.Package = "./cmd/a ./cmd/b"
	require.NoError(t, b.Compile(t.Context(), target, b.Dir))
	requireSays(t, filepath.Join(b.Dir, "a"), "a")
	requireSays(t, filepath.Join(b.Dir, "b"), "b")
}

func TestBuildSaysWhyItFailedAndLeavesNothing(t *testing.T) {
	t.Parallel()
	target, b := program(t), builder(t)
	write(t, target.Dir, "main.go", "package main\n\nfunc main() { missing() }\n")
	_, _, err := b.Build(t.Context(), target)
	require.ErrorContains(t, err, "build hello")
	require.ErrorContains(t, err, "undefined: missing")
	requireNothingLeft(t, b)
}

func TestBuildThatIsInterruptedLeavesNothing(t *testing.T) {
	t.Parallel()
	target, b := program(t), builder(t)
	ctx, cancel := context.WithCancel(t.Context())
	b.Log = func(string, ...any) { cancel() } // the first line comes before the Go tool starts
	_, _, err := b.Build(ctx, target)
	require.ErrorIs(t, err, context.Canceled)
	requireNothingLeft(t, b)
}

func requireNothingLeft(t *testing.T, b Builder) {
	t.Helper()
	left, err := filepath.Glob(filepath.Join(b.Dir, "hello*"))
	require.NoError(t, err)
	require.Empty(t, left)
}

func TestWaitForAnotherBuildEndsWithTheCaller(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "x.lock")
	unlock, err := lock(t.Context(), file, func() { t.Error("nobody else builds") })
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	told := 0
	_, err = lock(ctx, file, func() { told++; cancel() })
	require.ErrorIs(t, err, context.Canceled)
	require.Equal(t, 1, told)
	unlock()
	unlock, err = lock(t.Context(), file, func() { t.Error("nobody else builds any more") })
	require.NoError(t, err)
	unlock()
}

func TestPruneKeepsOtherProgramsAndTheLastUsed(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	now := time.Now()
	var names []string
	for i, name := range []string{"chain-0000000000000001", "chain-0000000000000002", "chain-0000000000000003", "chain-0000000000000004", "chain-0000000000000005", "chain-new-0000000000000006"} {
		write(t, dir, name+"/program", "x") // a result may be a folder
		require.NoError(t, os.Chtimes(filepath.Join(dir, name), now, now.Add(time.Duration(i)*time.Minute)))
		names = append(names, filepath.Join(dir, name))
	}
	require.True(t, use(names[0]))
	require.NoError(t, os.Chtimes(names[0], now, now.Add(time.Hour)))
	require.NoError(t, prune(dir, "chain", names[4]))
	require.NoDirExists(t, names[1])
	require.NoDirExists(t, names[2])
	for _, i := range []int{0, 3, 4, 5} {
		require.DirExists(t, names[i])
	}
}

func TestProgressCountsPackagesAndKeepsMessages(t *testing.T) {
	t.Parallel()
	p := &progress{}
	for _, chunk := range []string{"k8s.io/api/co", "re/v1\ngithub.com/x/y\n# github.com/x/z\n", "z.go:1:2: undefined: q\n", "dial tcp 192.0.2.1:443: i/o time", "out"} {
		n, err := p.Write([]byte(chunk))
		require.NoError(t, err)
		require.Len(t, chunk, n)
	}
	n, last := p.state()
	require.Equal(t, 2, n)
	require.Equal(t, "github.com/x/y", last)
	require.Equal(t, "# github.com/x/z\nz.go:1:2: undefined: q\ndial tcp 192.0.2.1:443: i/o timeout", p.tail())
	require.True(t, p.network())
	compiler := &progress{lines: []string{"./main.go:3:15: undefined: missing"}}
	require.False(t, compiler.network())
}
