package slurm

import (
	"cmp"
	"net/http"
	"net/url"
	"os"
	"os/user"
	"strconv"
	"strings"
	"sync"

	"github.com/meros-project/meros/internal/cli/cmdutil"
)

// userName is the name of this process's user. Without cgo, only the environment knows an account from
// a directory service.
var userName = sync.OnceValue(func() string {
	if u, err := user.Current(); err == nil {
		return u.Username
	}
	return strconv.Itoa(os.Getuid())
})

// whoami describes the caller. DefaultUser is whom its jobs run as: its own account wherever the policy
// allows that, unless it is root, whom slaves refuse.
func (c *call) whoami() (me cmdutil.Whoami, err error) {
	path := "/access/whoami"
	if os.Getuid() > 0 {
		path += "?account=" + url.QueryEscape(userName())
	}
	err = c.master.Do(c.ctx, http.MethodGet, path, nil, &me)
	return me, err
}

// warnOfUser says as whom a job runs, unless that is the caller or whom --uid names.
func (c *call) warnOfUser(name string) {
	if name = strings.TrimPrefix(name, "~"); name != userName() && c.options.last("uid") == "" {
		c.warn("the job runs as %s, not as %s", cmp.Or(name, "the slave's user for tasks (its --task-user, by default nobody)"), userName())
	}
}
