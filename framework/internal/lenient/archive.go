package lenient

import (
	"slices"
	"strings"
)

// archiveSuffixes are those of offer.URI.Extract.
var archiveSuffixes = []string{".tar", ".tgz", ".tar.bz2", ".tbz2", ".tar.xz", ".txz", ".gz", ".zip"}

// FetchesArchive reports whether extracting a fetched file would have an effect. The output file may be empty.
func FetchesArchive(uri, outputFile string) bool {
	name := outputFile
	if name == "" {
		name, _, _ = strings.Cut(uri, "?")
		name, _, _ = strings.Cut(name, "#")
	}
	return slices.ContainsFunc(archiveSuffixes, func(suffix string) bool { return strings.HasSuffix(name, suffix) })
}
