package access_test

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer/access"
)

func TestACheckerAnswersAndAudits(t *testing.T) {
	t.Parallel()
	const rules = `"rules": [{"principals": ["root"], "grant": "admin"}]}`
	for _, c := range []struct {
		mode, who string
		action    access.Action
		status    int
		result    access.Result
		logged    int
	}{
		{"enforce", "root", access.SetRole, 409, access.Allowed, 409},
		{"enforce", "root", access.ExecTask, 409, access.Allowed, 0}, // a session is logged when it begins
		{"enforce", "root", access.ViewCluster, 409, "", 0},
		{"enforce", "operator", access.SetRole, 403, access.Denied, 0},
		{"enforce", "", access.ViewCluster, 401, access.Denied, 0},
		{"enforce", "invalid", access.Public, 401, access.Unauthenticated, 0},
		{"enforce", "unavailable", access.Public, 503, "", 0},
		{"audit", "operator", access.SetRole, 409, access.WouldDeny, 409},
		{"audit", "root", access.SetRole, 403, access.Denied, 0}, // it grants nothing yet
	} {
		var records []access.Record
		checker := &access.Checker{Component: "test", Authorizer: compile(t, `{"mode": "`+c.mode+`", `+rules),
			Auditor: access.AuditorFunc(func(r access.Record) { records = append(records, r) }),
			Authenticator: access.AuthenticatorFunc(func(*http.Request) (access.Principal, error) {
				return access.Principal{Name: c.who, Groups: strings.Fields(c.who)},
					map[string]error{"invalid": errors.New("expired"), "unavailable": access.ErrUnavailable}[c.who]
			})}
		w := httptest.NewRecorder()
		checker.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if access.Allow(w, r, c.action, access.Object{Role: "a"}) {
				w.WriteHeader(http.StatusConflict)
				require.NoError(t, http.NewResponseController(w).Flush())
			}
		})).ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/path?token=secret", nil))
		assert.Equal(t, c.status, w.Code, "%+v", c)
		if c.status == http.StatusForbidden {
			assert.Contains(t, w.Body.String(), `is not allowed role.set on role \"a\"`)
		}
		if c.result == "" {
			assert.Empty(t, records, "%+v", c)
		} else if assert.Len(t, records, 1, "%+v", c) {
			assert.Equal(t, []any{c.result, c.logged, "POST /path"}, []any{records[0].Result, records[0].Status, records[0].Request}, "%+v", c)
		}
	}
}
