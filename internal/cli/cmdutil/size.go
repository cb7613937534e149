package cmdutil

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/meros-project/meros/internal/base/lazy"
)

const sizePattern = `(\d+(?:\.\d+)?) ?([kmgtKMGT])[iI]?[bB]?`

var (
	wholeSize  = lazy.Regexp(`^` + sizePattern + `$`)
	listedSize = lazy.Regexp(`(?m)((?:^|[;,=\s])(?:mem|disk)(?:\([^()]*\))?:\s*)(` + sizePattern + `)\b`)
)

// inMB turns a size with a unit, such as 1G, 1.5GiB or 512mb, into a number of MB. Every unit is 1,024
// of the one before it. Other text is returned as it is, for its reader to accept or refuse.
func inMB(text string) string {
	parts := wholeSize().FindStringSubmatch(text)
	if parts == nil {
		return text
	}
	n, err := strconv.ParseFloat(parts[1], 64)
	power := strings.Index("kmgt", strings.ToLower(parts[2])) - 1
	n = math.Ldexp(n, 10*power)
	if err != nil || n > 1e12 {
		return text
	}
	return strconv.FormatFloat(math.Ceil(max(n*1000-1e-6, 0))/1000, 'f', -1, 64)
}

// ListInMB applies inMB to the memory and disk of a list such as cpus:4;mem:8G.
func ListInMB(text string) string {
	return listedSize().ReplaceAllStringFunc(text, func(entry string) string {
		parts := listedSize().FindStringSubmatch(entry)
		return parts[1] + inMB(parts[2])
	})
}

// A convertedValue is a flag's value whose text is rewritten first.
type convertedValue struct {
	pflag.Value
	convert func(string) string
}

func (v convertedValue) Set(text string) error { return v.Value.Set(v.convert(text)) }

// AcceptSizeUnits lets the flags of cmd and its subcommands take units: those whose value is called MB
// or MiB in their help, and those named here.
func AcceptSizeUnits(cmd *cobra.Command) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		switch value, _ := pflag.UnquoteUsage(f); {
		case value == "MB" || value == "MiB" || slices.Contains([]string{"mesos-task-mem", "mesos-task-disk", "record-mib"}, f.Name):
			f.Value = convertedValue{f.Value, inMB}
		case f.Value.Type() == "string" && slices.Contains([]string{"resources", "guarantee", "limit"}, f.Name):
			f.Value = convertedValue{f.Value, ListInMB}
		}
	})
	for _, sub := range cmd.Commands() {
		AcceptSizeUnits(sub)
	}
}
