package signinlink

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLink(t *testing.T) {
	for address, want := range map[string]string{
		"https://lb/ui":                    "https://lb/ui/signin?code=c",
		"https://lb/ui/":                   "https://lb/ui/signin?code=c",
		"https://lb:8443/ops/ui/queue":     "https://lb:8443/ops/ui/signin?code=c&to=queue",
		"https://lb/ui/task?id=a%2Fb#main": "https://lb/ui/signin?code=c&to=task%3Fid%3Da%252Fb",
	} {
		page, err := ParsePage(address)
		require.NoError(t, err)
		link, err := page.Link("https://m1:5050/ui/signin?code=c")
		require.NoError(t, err)
		require.Equal(t, want, link)
	}

	page, err := ParsePage("http://lb/ui/queue")
	require.NoError(t, err)
	_, err = page.Link("https://m1:5050/ui/signin?code=c")
	require.ErrorContains(t, err, "allowed: https")
	link, err := page.Link("http://m1:5050/ui/")
	require.NoError(t, err)
	require.Equal(t, "http://lb/ui/queue", link)
}

func TestParsePage_RefusesOtherAddresses(t *testing.T) {
	for _, address := range []string{"", "tasks", "/ui/tasks", "lb/ui/", "file:///ui/", "https://lb/", "https://m1@lb/ui/", "https://lb/ui/a/b", "%"} {
		_, err := ParsePage(address)
		require.ErrorContains(t, err, "allowed: ", address)
	}
}
