// Package spelling compares names, to suggest a correction for a misspelled name.
package spelling

// Distance returns the Levenshtein distance: the number of bytes to insert, delete or replace.
func Distance(a, b string) int {
	// Only one row of the usual table is kept: before iteration i of the outer loop, row[j] is the distance between
	// a[:i] and b[:j].
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			replaceCost := diagonal
			if a[i] != b[j] {
				replaceCost++
			}
			diagonal = row[j+1]
			row[j+1] = min(replaceCost, diagonal+1, row[j]+1)
		}
	}
	return row[len(b)]
}
