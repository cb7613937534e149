package console

import (
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/meros-project/meros/framework/launcher/job"
)

// readSearch sets the labels and the words that the search asks for. A word such as customer=42 is a
// label. Bulk actions follow the search, so it refuses what it would have to drop or to guess.
func (s *selection) readSearch(a jobsAPI) error {
	all, closed := splitSearch(s.Search)
	if !closed {
		return failf(http.StatusBadRequest, "The search has no closing quote.")
	}
	if len(all) > maxSearchWords {
		return failf(http.StatusBadRequest, "The search has %d words (allowed: %d).", len(all), maxSearchWords)
	}

	s.words, s.filter.Labels = nil, map[string]string{}
	var lastKey, longerValue string // the last label, if the words after it were part of its value
	for _, word := range all {
		key, value, isLabel := word.label()
		if isLabel {
			if other, twice := s.filter.Labels[key]; twice && other != value {
				return failf(http.StatusBadRequest, "The search has two values for the label %.80q (allowed: one).", key)
			}
			s.filter.Labels[key] = value
			lastKey, longerValue = key, value
			continue
		}

		s.words = append(s.words, strings.ToLower(word.text))
		if lastKey != "" {
			longerValue += " " + word.text
			if err := a.refuseUnquoted(lastKey, longerValue); err != nil {
				return err
			}
		}
	}
	return nil
}

// refuseUnquoted fails if a job has this label. The search client=Acme Corp could then mean that job,
// or a job of client Acme with Corp in its name.
func (a jobsAPI) refuseUnquoted(key, value string) error {
	counts, err := a.client.Count(a.q.Context(), job.Filter{Labels: map[string]string{key: value}})
	if slices.ContainsFunc(counts, func(c job.Count) bool { return a.q.seesJob(c.Name) }) {
		return failf(http.StatusBadRequest, "A label with a space needs quotes: %s. To search for a name too, put the name first.",
			labelSearch(key, value))
	}
	return err
}

// inWords describes the filter for the dialog of a bulk action.
func (s *selection) inWords() string {
	var parts []string
	if s.Name != "" {
		parts = append(parts, "named "+strconv.Quote(s.Name))
	}
	for _, word := range s.words {
		parts = append(parts, "name contains "+strconv.Quote(word))
	}
	for _, key := range slices.Sorted(maps.Keys(s.filter.Labels)) {
		parts = append(parts, "label "+labelSearch(key, s.filter.Labels[key]))
	}
	if s.State != "" {
		parts = append(parts, "state "+stateWords(s.State))
	}
	if s.Since != "" {
		parts = append(parts, "submitted in the last "+s.Since)
	}
	if s.filter.Parent != "" {
		parts = append(parts, "part of "+s.filter.Parent)
	}

	if len(parts) == 0 {
		return "No filter is set: this covers all such jobs when you confirm, on all pages."
	}
	return "Filter: " + strings.Join(parts, "; ") + ". This covers all such jobs that match when you confirm, on all pages."
}
