//go:build long

package main

import (
	"debug/elf"
	"debug/macho"
	"debug/pe"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestThePluginHasTheFormatOfEachSystem(t *testing.T) {
	dir := t.TempDir()
	settings := []string{"NATIVE=1", "DEMO=1", "PLUGINS=linux-amd64 darwin-arm64 windows-amd64", "VERSION=v1.2.3", "DIST=" + dir}
	out, err := exec.CommandContext(t.Context(), "make", append([]string{"-C", "../..", "dist"}, settings...)...).CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.FileExists(t, filepath.Join(dir, "rollcall-demo-chain-image.tar"))
	plugin := func(platform, name string) *strings.Reader {
		archive, err := os.ReadFile(filepath.Join(dir, "kubectl-rollcall-"+platform+".tar.gz"))
		require.NoError(t, err)
		return strings.NewReader(unpacked(t, archive)[name])
	}

	linux, err := elf.NewFile(plugin("linux-amd64", "kubectl-rollcall"))
	require.NoError(t, err)
	require.Equal(t, elf.EM_X86_64, linux.Machine)

	windows, err := pe.NewFile(plugin("windows-amd64", "kubectl-rollcall.exe"))
	require.NoError(t, err)
	require.EqualValues(t, pe.IMAGE_FILE_MACHINE_AMD64, windows.Machine)

	mac, err := macho.NewFile(plugin("darwin-arm64", "kubectl-rollcall"))
	require.NoError(t, err)
	require.Equal(t, macho.CpuArm64, mac.Cpu)
	const loadUUID = 0x1b
	require.True(t, slices.ContainsFunc(mac.Loads, func(l macho.Load) bool { return mac.ByteOrder.Uint32(l.Raw()) == loadUUID }), "LC_UUID")
}
