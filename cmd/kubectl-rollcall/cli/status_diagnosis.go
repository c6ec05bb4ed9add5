package cli

import "io"

// writeDiagnosisRows prints the likely cause of a chain halt, and the chain nodes grouped by their state. row prints one labeled line of the
// output of the command status.
func (view statusView) writeDiagnosisRows(w io.Writer, row func(label, text string)) {
	diagnosis := view.fullDiagnosis
	if diagnosis == nil {
		return
	}
	row("Likely cause", colourize(w, red, diagnosis.Message))
	row("Next", view.caller.Render(diagnosis.FullAdvice()))
	label := "Nodes"
	for _, group := range diagnosis.Groups {
		row(label, diagnosis.DescribeGroup(group))
		label = ""
	}
}
