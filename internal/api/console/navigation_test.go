package console

import (
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNavigation_HasEverySectionUnderItsOwnKey(t *testing.T) {
	var names []string
	for _, group := range navigation(true) {
		for _, s := range group.Sections {
			names = append(names, s.Name)
			require.Equal(t, len(names)%10, s.Key, s.Name)
		}
	}
	for _, p := range pages() {
		require.True(t, p.section == "" || slices.Contains(names, p.section), p.name)
	}
}

func TestPageAskedFor(t *testing.T) {
	for to, want := range map[string]string{
		"tasks?q=a b": "tasks?q=a+b", "queue": "queue", "": "", "sso": "", "signin?code=x": "", "{other}": "", "{$}": "",
		"//example.invalid/tasks": "", "../tasks": "", "tasks?q=" + strings.Repeat("x", maxReturnAddress): "",
	} {
		require.Equal(t, want, pageAskedFor(httptest.NewRequest("GET", "/ui/sso?to="+url.QueryEscape(to), nil)), to)
	}
	require.Equal(t, "slave?id=s-1", pageAskedFor(httptest.NewRequest("GET", "/ui/slave?id=s-1", nil)))
}
