// Command unpack extracts the snapshot at a URL into a directory as rollcall-node does, and prints
// its peak memory in KiB.
package main

import (
	"context"
	"fmt"
	"math"
	"os"
	"regexp"

	"github.com/rollcall-dev/rollcall/internal/wrapper/join"
)

func main() {
	if len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: unpack URL DIR")
		os.Exit(2)
	}
	if err := run(os.Args[1], os.Args[2]); err != nil {
		fmt.Fprintln(os.Stderr, "unpack:", err)
		os.Exit(1)
	}
}

func run(url, dir string) error {
	if _, err := (join.Archive{URL: url}).Extract(context.Background(), dir, join.DiskSpace{FreeNow: math.MaxInt64, FreeAfterDeletion: math.MaxInt64}); err != nil {
		return err
	}
	// The resource usage that a parent reads includes the parent's own memory before exec.
	status, err := os.ReadFile("/proc/self/status")
	if err != nil {
		return err
	}
	fmt.Printf("%s\n", regexp.MustCompile(`VmHWM:\s*(\d+)`).FindSubmatch(status)[1])
	return nil
}
