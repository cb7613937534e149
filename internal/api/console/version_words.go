package console

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/api/marathonapi"
	"github.com/meros-project/meros/internal/base/jsondiff"
)

// maxNamedFields is how many of the fields that a version changed are named.
const maxNamedFields = 3

// describeVersions says what each of the newest n versions of an app changed.
func describeVersions(ctx context.Context, h *marathonapi.History, n int) (words []string, err error) {
	defs := make([]json.RawMessage, min(n+1, len(h.Versions)))
	for i := range defs {
		if defs[i], err = h.Definition(ctx, h.Versions[i]); err != nil {
			return nil, err
		}
	}
	for i := range n {
		if i+1 == len(defs) {
			return append(words, "Oldest stored version"), nil
		}
		words = append(words, changeWords(jsondiff.Definitions(defs[i+1], defs[i])))
	}
	return words, nil
}

// fieldWords has the fields of an app whose names are not words. The longest path that matches counts.
var fieldWords = map[string]string{"cmd": "command", "args": "arguments", "mem": "memory", "env": "environment",
	"container/docker/image": "image", "healthChecks": "health checks", "readinessChecks": "readiness checks",
	"portDefinitions": "ports", "upgradeStrategy": "upgrade strategy"}

func changeWords(differences []jsondiff.Difference) string {
	var clauses, fields []string
	for _, d := range differences {
		top, _, _ := strings.Cut(d.Field, "/")
		name, known := fieldWords[d.Field]
		if !known {
			if name, known = fieldWords[top]; !known {
				name = clip(40, top)
			}
		}
		if marathonapi.IsScale(d) {
			clauses = append(clauses, "scaled from "+clip(10, string(d.Before))+" to "+clip(10, string(d.After)))
		} else if !slices.Contains(fields, name) {
			fields = append(fields, name)
		}
	}
	if more := len(fields) - maxNamedFields; more > 0 {
		fields = append(fields[:maxNamedFields], plural(more, "more field"))
	}
	if len(fields) > 0 {
		clauses = append(clauses, "changed "+enumerate(fields))
	}
	if len(clauses) == 0 {
		return "Restarted"
	}
	return capital(strings.Join(clauses, "; "))
}

// Change says what the nth version changed.
func (h versionHistory) Change(n int) string {
	if n < len(h.changes) {
		return h.changes[n]
	}
	return "Version"
}
