//go:build sim

package sim

import (
	"math/rand/v2"
	"time"
	_ "unsafe" // for go:linkname
)

// Retries and polls take their jitter from the global generator of math/rand/v2, which cannot be
// seeded. The tests replace it, which needs the linker flag -checklinkname=0 (see run.sh).
//
//go:linkname globalRand math/rand/v2.globalRand
var globalRand *rand.Rand

// jitter is a function of the seed and the virtual time, so the order in which goroutines draw
// from it does not matter.
type jitter uint64

// Uint64 implements rand.Source.
func (j jitter) Uint64() uint64 {
	return rand.NewPCG(uint64(j), uint64(time.Now().UnixNano())).Uint64()
}

func seedJitter(seed uint64) { globalRand = rand.New(jitter(seed)) }
