package main

import (
	"fmt"
	"os"
	"time"
)

func progressf(format string, args ...any) {
	fmt.Println(time.Now().Format(time.TimeOnly), fmt.Sprintf(format, args...))
}

// reportRunningTest prints each minute how far the process that writes a file has come.
func reportRunningTest(file string) (stop func()) {
	done, ticks := make(chan struct{}), time.Tick(time.Minute)
	go func() {
		for {
			select {
			case <-done:
				return
			case <-ticks:
				if output, err := os.ReadFile(file); err == nil {
					progressf("  %d tests have passed; running %s", len(passedTest.FindAllIndex(output, -1)), lastTest(string(output)))
				}
			}
		}
	}()
	return func() { close(done) }
}
