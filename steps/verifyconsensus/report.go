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

func reportOf(observed *census.Census) Report {
	report := Report{Height: observed.Height, Blocks: len(observed.Commits)}
	for _, validator := range observed.Validators {
		report.Validators = append(report.Validators, ValidatorReport{
			Name: observed.NodeStates.Layout.Name(validator.Ordinal), State: string(validator.StakingRecord.Status), InSet: validator.SetEntry != nil,
			Power: validator.Power(), SignedBlocks: validator.SignedCommits, Address: validator.Identity.Address,
		})
	}
	return report
}

// Write writes the report as a table.
func (r Report) Write(w io.Writer) error {
	table := tabwriter.NewWriter(w, 2, 4, 2, ' ', 0)
	fmt.Fprintln(table, "VALIDATOR\tSTATE\tIN SET\tPOWER\tSIGNED\tADDRESS")
	for _, validator := range r.Validators {
		inSet := "no"
		if validator.InSet {
			inSet = "yes"
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%d\t%d of %d\t%s\n",
			validator.Name, validator.State, inSet, validator.Power, validator.SignedBlocks, r.Blocks, validator.Address)
	}
	return table.Flush()
}
