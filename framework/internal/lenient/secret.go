package lenient

import (
	"fmt"
	"io/fs"
	"strconv"
)

// SecretMode reads the mode of a secret's file, in octal. Empty means the default, which is zero.
func SecretMode(text string) (fs.FileMode, error) {
	mode, err := strconv.ParseUint(text, 8, 9)
	if text != "" && (err != nil || mode == 0) {
		return 0, fmt.Errorf(`mode %.20q: is not valid (allowed: "0001" to "0777", in octal)`, text)
	}
	return fs.FileMode(mode), nil
}
