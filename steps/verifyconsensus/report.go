package verifyconsensus

import (
	"fmt"
	"io"
	"text/tabwriter"

	"github.com/rollcall-dev/rollcall/internal/census"
)

// Report lists which validators are in the consensus set and how many recent blocks they signed.
// Its JSON form is the output of kubectl rollcall verify -o json.
type Report struct {
	Height     int64             `json:"height"`
	Blocks     int               `json:"blocks"` // the number of recent blocks that were read
	Validators []ValidatorReport `json:"validators"`
}

// ValidatorReport is one validator's part of a Report.
type ValidatorReport struct {
	Name         string `json:"name"`
	State        string `json:"state"`
	InSet        bool   `json:"inSet"`
	Power        int64  `json:"power"`
	SignedBlocks int    `json:"signedBlocks"`
	Address      string `json:"address"`
}

func reportOf(c *census.Census) Report {
	r := Report{Height: c.Height, Blocks: len(c.Commits)}
	for _, v := range c.Validators {
		r.Validators = append(r.Validators, ValidatorReport{
			Name: c.Units.Order.Name(v.Ordinal), State: string(v.Record.Status), InSet: v.Member != nil,
			Power: v.Power(), SignedBlocks: v.Signed, Address: v.Identity.Address,
		})
	}
	return r
}

// Write writes the Report for a snapshot of the network as a table.
func Write(w io.Writer, c *census.Census) error { return reportOf(c).Write(w) }

// Write writes the report as a table.
func (r Report) Write(w io.Writer) error {
	t := tabwriter.NewWriter(w, 2, 4, 2, ' ', 0)
	fmt.Fprintln(t, "VALIDATOR\tSTATE\tIN SET\tPOWER\tSIGNED\tADDRESS")
	for _, v := range r.Validators {
		in := "no"
		if v.InSet {
			in = "yes"
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%d\t%d of %d\t%s\n", v.Name, v.State, in, v.Power, v.SignedBlocks, r.Blocks, v.Address)
	}
	return t.Flush()
}
