package offercheck

import (
	"fmt"
	"path"
	"strings"

	"github.com/meros-project/meros/internal/base/textcheck"
	"github.com/meros-project/meros/offer"
)

// ValidateFiles checks Task.Files. The error names the field, the value and what is allowed.
func ValidateFiles(t *offer.Task) error {
	switch f := t.Files; {
	case f == nil:
		return nil
	case len(f.Tenant) > offer.MaxText:
		return fmt.Errorf("files.tenant: has %d bytes (allowed: at most %d)", len(f.Tenant), offer.MaxText)
	case len(f.Inputs) > offer.MaxInputs:
		return fmt.Errorf("inputs: %d of them (allowed: at most %d); pass a directory", len(f.Inputs), offer.MaxInputs)
	case len(f.Outputs) > offer.MaxOutputs:
		return fmt.Errorf("outputs: %d of them (allowed: at most %d); name a directory or a pattern", len(f.Outputs), offer.MaxOutputs)
	case f.OutputsOnFailure && len(f.Outputs) == 0:
		return fmt.Errorf("outputs on failure: is set without outputs (allowed: with at least one)")
	case len(f.Inputs) > 0 && t.Command == nil && t.Function == "":
		return fmt.Errorf("inputs: %d of them in a task of an executor (allowed: in a command or a function)", len(f.Inputs))
	case (len(f.Outputs) > 0 || f.Logs) && t.Command == nil:
		return fmt.Errorf("outputs and logs: are set for a task that is no command (allowed: a command; a function returns a task.File)")
	}
	seen := map[string]bool{}
	for i, in := range t.Files.Inputs {
		if why := textcheck.SandboxName(in.Path, offer.MaxURI); why != "" && in.Path != "" {
			return fmt.Errorf("inputs[%d].path %.80q: %s", i, in.Path, why)
		}
		switch {
		case (in.Ref == "") == (in.Job == ""):
			return fmt.Errorf("inputs[%d]: must have exactly one of ref and job", i)
		case len(in.Job) > offer.MaxID:
			return fmt.Errorf("inputs[%d].job %.80q: is too long (allowed: at most %d bytes)", i, in.Job, offer.MaxID)
		case in.Ref != "" && (!strings.HasPrefix(string(in.Ref), "meros-file:") || len(in.Ref) > offer.MaxID):
			return fmt.Errorf("inputs[%d].ref %.80q: is no reference (allowed: what the file store has answered to an upload)", i, in.Ref)
		case in.Path != "" && seen[in.Path]:
			return fmt.Errorf("inputs[%d].path %.80q: two inputs have this name (allowed: one)", i, in.Path)
		}
		seen[in.Path] = true
	}
	for i, pattern := range t.Files.Outputs {
		if why := textcheck.SandboxName(pattern, offer.MaxURI); why != "" {
			return fmt.Errorf("outputs[%d] %.80q: %s", i, pattern, why)
		}
		if _, err := path.Match(pattern, ""); err != nil {
			return fmt.Errorf("outputs[%d] %.80q: is a malformed pattern (allowed: *, **, ? and [a-z])", i, pattern)
		}
	}
	return nil
}

func sizeOfFiles(f *offer.Files) int {
	if f == nil {
		return 0
	}
	n := 128 + len(f.Tenant)
	for _, in := range f.Inputs {
		n += 16 + len(in.Path) + len(in.Ref) + len(in.Job)
	}
	for _, pattern := range f.Outputs {
		n += 8 + len(pattern)
	}
	return n
}
