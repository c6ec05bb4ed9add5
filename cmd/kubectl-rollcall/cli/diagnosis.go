package cli

import "io"

// diagnosisRows adds the cause of a halt, and the nodes by their state.
func (p picture) diagnosisRows(w io.Writer, row func(label, text string)) {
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
