package cli

import "io"

// diagnosisRows prints the likely cause of a halt, and the nodes grouped by their state.
func (p statusView) diagnosisRows(w io.Writer, row func(label, text string)) {
	d := p.diagnosis
	if d == nil {
		return
	}
	row("Likely cause", paint(w, red, d.Message))
	row("Next", p.caller.Render(d.Next()))
	label := "Nodes"
	for _, g := range d.Groups {
		row(label, d.Describe(g))
		label = ""
	}
}
