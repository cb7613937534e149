package server

import (
	"fmt"
	"strings"

	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/offer/resource"
)

// minAllocatableFlag is the value of --min-allocatable, in the syntax of Mesos' flag.
type minAllocatableFlag []resource.Quantities

func (f *minAllocatableFlag) Type() string { return "string" }

func (f *minAllocatableFlag) String() string {
	var sets []string
	for _, set := range *f {
		sets = append(sets, set.String())
	}
	return strings.Join(sets, "|")
}

func (f *minAllocatableFlag) Set(text string) error {
	var sets minAllocatableFlag
	for part := range strings.SplitSeq(text, "|") {
		set, ok := parseSet(cmdutil.ListInMB(part))
		if !ok {
			return fmt.Errorf("%.80q is not a set (allowed: amounts above zero, as in 'cpus:1;mem:64|gpus:1')", part)
		}
		sets = append(sets, set)
	}
	*f = sets
	return nil
}

// parseSet takes a number for ports too, which resource.ParseQuantities refuses.
func parseSet(text string) (resource.Quantities, bool) {
	var items []resource.Quantity
	for entry := range strings.SplitSeq(text, ";") {
		name, number, _ := strings.Cut(entry, ":")
		amount, err := cmdutil.ParseAmount(strings.TrimSpace(number))
		if err != nil || amount <= 0 {
			return nil, false
		}
		items = append(items, resource.Quantity{Name: strings.TrimSpace(name), Amount: amount})
	}
	set, err := resource.NewQuantities(items...)
	return set, err == nil
}
