package lenient

import (
	"fmt"
	"strings"
)

// FetchURI turns an absolute path, which Mesos reads as a file, into a file:// URI. It returns any
// other text unchanged.
func FetchURI(text string) string {
	if !strings.HasPrefix(text, "/") {
		return text
	}

	uri := []byte("file://")
	for _, b := range []byte(text) {
		switch b {
		case '%', '?', '#', ' ':
			uri = fmt.Appendf(uri, "%%%X", b)
		default:
			uri = append(uri, b)
		}
	}
	return string(uri)
}
