package resync

import "os"

// resumeInHome continues a replacement whose journal an earlier release has kept in the home directory, although the data
// directory is a separate mount.
func (v *Volume) resumeInHome() (inProgress bool, err error) {
	if _, missing := os.Stat(v.path(journalFile)); missing == nil {
		err = v.resume()
	}
	return v.journal.Current != nil, err
}
