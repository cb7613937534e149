package apply

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/internal/base/jsondiff"
)

// The actions of a Change.
const (
	actionCreate = "create"
	actionUpdate = "update"
	actionRemove = "remove"
	actionNone   = "none"
)

// A Change is what applying does to one app, pod, job or object.
type Change struct {
	Kind        string                `json:"kind"`
	ID          string                `json:"id"`
	Action      string                `json:"action"`
	Differences []jsondiff.Difference `json:"differences,omitempty"`
	Fit         *Fit                  `json:"fit,omitempty"`        // in a dry run
	Destroys    []string              `json:"destroys,omitempty"`   // describes the volumes that are removed with it
	AwaitsData  bool                  `json:"awaitsData,omitempty"` // it starts nothing on empty volumes
	Before      json.RawMessage       `json:"before,omitempty"`
	After       json.RawMessage       `json:"after,omitempty"`
}

func isNull(raw json.RawMessage) bool { return len(raw) == 0 || string(raw) == "null" }

func hasField(object json.RawMessage, name string) bool {
	var fields map[string]json.RawMessage
	return json.Unmarshal(object, &fields) == nil && fields[name] != nil
}

// complete derives the other fields from Before and After.
func (c *Change) complete(job bool) {
	switch c.Kind = kindApp; {
	case job:
		c.Kind = kindJob
	case hasField(c.Before, "containers") || hasField(c.After, "containers"):
		c.Kind = kindPod
	}
	switch {
	case isNull(c.Before):
		c.Action = actionCreate
	case isNull(c.After):
		c.Action = actionRemove
	default:
		c.Action, c.Differences = actionUpdate, jsondiff.Definitions(c.Before, c.After)
	}
}

// Lines describes the change to a person.
func (c *Change) Lines(dryRun bool) []string {
	outcome := c.Action + "d"
	if c.Action == actionNone {
		outcome = "unchanged"
	} else if dryRun {
		outcome = "would be " + outcome
	}
	lines := []string{fmt.Sprintf("%s %s: %s", c.Kind, c.ID, outcome)}
	if dryRun { // values may be secret, and the output of a real run often goes to a log
		for _, d := range c.Differences {
			text := d.String()
			if d.Field == "epsilon" {
				text = strings.ReplaceAll(text, strconv.Quote(chronos.NoEpsilon), "(none)")
			}
			lines = append(lines, "  "+text)
		}
	}
	for _, volume := range c.Destroys {
		lines = append(lines, "  this destroys "+volume)
	}
	if c.Fit != nil {
		lines = append(lines, "  "+c.Fit.Text)
	}
	return lines
}
