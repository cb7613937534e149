package launcher

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/job"
)

func TestReadBody_NamesAnEmptyOne(t *testing.T) {
	for _, body := range []string{"", " \n"} {
		require.ErrorContains(t, readBody(httptest.NewRequest("POST", "/", strings.NewReader(body)), new(struct{})), "it is empty")
	}
}

func TestReadBody_NamesTheField(t *testing.T) {
	for body, want := range map[string]string{
		`{"jobs": [{}, {"comand": "x"}]}`: `body.jobs[1]: unknown field "comand" (allowed: `,
		`{"jobs": [{"command": 1}]}`:      `body.jobs[0].command 1: is not valid (allowed: a string)`,
		`{"jobs": [{"start": "noon"}]}`:   `body.jobs[0].start "noon": is not valid (allowed: a time such as`,
		`{"wait": 90}`:                    `body.wait 90: is not a string: duration "90": must be a number with a unit`,
		`{"jobs": [`:                      "body: unexpected EOF",
	} {
		var into struct {
			Jobs []job.Spec
			Wait job.Duration
		}
		require.ErrorContains(t, readBody(httptest.NewRequest("POST", "/", strings.NewReader(body)), &into), want)
	}
}
