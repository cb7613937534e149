package marathon_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// send makes a request of the form METHOD PATH BODY.
func (s *site) send(request string) (status int, answer string) {
	words := append(strings.SplitN(request, " ", 3), "")
	status, header, answer := s.call(words[0], words[1], words[2])
	return status, answer + header.Get("Warning") + header.Get("Meros-Destroyed-Volumes")
}

// internal/tests/slips derives many more.
func TestSlips_DestroyNoVolume(t *testing.T) {
	s := open(t)
	status, answer := s.send(`PUT /v2/apps [{"id":"/web","cmd":"serve","instances":0},{"id":"/shop/db","cmd":"serve","role":"shop",
		"container":{"type":"MESOS","volumes":[{"containerPath":"data","mode":"RW","persistent":{"size":8}}]}}]`)
	require.Equal(t, 200, status, answer)
	before := s.until("/v2/volumes", "in-use")
	for _, x := range []struct {
		request string
		status  int
		want    string
	}{
		{`DELETE /v2/apps/shop/db/tasks?host=&wipe=true`, 200, `{"tasks":[]}`},
		{`DELETE /v2/apps/shop/db/tasks?hostname=x`, 400, `the parameter \"hostname\" is not known`},
		{`DELETE /v2/apps/shop/db/tasks?host=*&id=x`, 400, `the parameter \"id\" is not known`},
		{`DELETE /v2/apps/shop/db/tasks?host=elsewhere&id=x`, 200, `{"tasks":[]}`},
		{`DELETE /v2/apps/web/tasks?force=true&scale=false&embed=apps.tasks&_=1`, 200, `{"tasks":[]}`},
		{`DELETE /v2/apps/shop/db/tasks?_=1&wipe`, 400, `send DELETE /v2/apps/shop/db/tasks?wipe=true"`},
		{`DELETE /v2/apps/shop/db/tasks/?wipe=true`, 400, `the task's ID is empty`},
		{`DELETE /v2/apps/shop/db/tasks?wipe=true&wipe=false`, 400, `several values`},
		{`DELETE /v2/apps/shop/db/tasks?wipe=true {"host":"x"}`, 400, `would be ignored`},
		{`DELETE /v2/apps/shop//db`, 400, `send DELETE /v2/apps/shop/db"`},
		{`DELETE /v2/apps/shop/db?wipe=false`, 400, `is not known (allowed: extensions, force`},
		{`DELETE /v2/apps/shop/db?dryRun=true`, 400, `dry run`},
		{`DELETE /v2/groups/?force`, 400, `ends in /`},
		{`PUT /v2/groups?force {"id":"/shop/","apps":[]}`, 400, `should be \"/shop\"`},
		{`PUT /v2/groups/shop/?force {"id":"shop/","apps":[]}`, 400, `ends in /`},
		{`PUT /v2/groups/shop?force&dry_run=true {"apps":[]}`, 400, `dry run in a way that`},
		{`PUT /v2/groups/shop?force&dryRun= {"apps":[]}`, 200, `"destroyedVolumes":["shop_db.`},
		{`PUT /v2/apps/web?force {"cpus":1000,"instances":1}`, 200, `deploymentId`},
		{`PUT /v2/apps/web?force= {"instances":2}`, 409, `locked`},
		{`DELETE /v2/apps/web?reason=old`, 200, `299 - "the parameter \"reason\" is not known`},
	} {
		status, answer := s.send(x.request)
		assert.Equal(t, x.status, status, x.request)
		assert.Contains(t, answer, x.want, x.request)
	}
	_, after := s.send("GET /v2/volumes")
	require.Equal(t, before, after)

	status, answer = s.send("DELETE /v2/apps//shop/db?force=true&dryRun=false {}")
	require.Equal(t, 200, status, answer)
	require.Contains(t, answer, "shop_db.")
}

func TestGroups_IDInTheBody(t *testing.T) {
	s := open(t)
	s.send(`PUT /v2/apps [{"id":"/ledger","cmd":"serve","cpus":0.1},{"id":"/live/mailer","cmd":"serve","cpus":0.1}]`)
	const site = `"apps":[{"id":"site","cmd":"serve","cpus":0.1}]}`
	for _, x := range []struct {
		request string
		status  int
	}{
		{`PUT /v2/groups?force {"id":"/news","scaleBy":0}`, 404},
		{`PUT /v2/groups/live?force {"id":"store",` + site, 200},
		{`PUT /v2/groups?force {"id":"/news",` + site, 200},
		{`POST /v2/groups/live {"id":"wiki",` + site, 201},
		{`PUT /v2/groups/team/blog {"id":"team/blog",` + site, 200},
		{`PUT /v2/groups/blog {"id":"log",` + site, 200},
		{`PUT /v2/groups/shop {"id":"",` + site, 200},
		{`PUT /v2/groups?force {"id":"",` + site, 400},
		{`PUT /v2/groups/news?force {"id":"..",` + site, 400},
		{`PUT /v2/groups/li?force {"id":"/live",` + site, 400},
	} {
		status, answer := s.send(x.request)
		assert.Equal(t, x.status, status, "%s: %s", x.request, answer)
	}

	var list struct {
		Apps []struct {
			ID        string
			Instances int
		}
	}
	_, answer := s.send("GET /v2/apps")
	require.NoError(t, json.Unmarshal([]byte(answer), &list))
	var ids []string
	for _, a := range list.Apps {
		ids = append(ids, a.ID)
		assert.Equal(t, 1, a.Instances, a.ID)
	}
	assert.Equal(t, []string{"/blog/log/site", "/ledger", "/live/mailer", "/live/store/site", "/live/wiki/site", "/news/site", "/shop/site", "/team/blog/site"}, ids)
}

func TestSlips_AnEmptyGroupIDDeletesNothing(t *testing.T) {
	s := open(t)
	for _, meant := range []string{"DELETE /v2/groups", "DELETE /v2/groups/?force=true", "DELETE /v2/groups/shop/"} {
		s.send(`PUT /v2/apps?force=true [{"id":"/shop/web","cmd":"serve","instances":0}]`)
		for _, slip := range []string{"DELETE /v2/groups/", "DELETE /v2/groups//", "DELETE /v2/groups/?force="} {
			status, answer := s.send(slip)
			require.Equal(t, 400, status, slip)
			require.Contains(t, answer, "send DELETE /v2/groups")
		}
		s.until("/v2/apps/shop/web", `"deployments":[]`)
		status, _ := s.send("GET /v2/apps/shop/web")
		require.Equal(t, 200, status)

		status, answer := s.send(meant)
		require.Equal(t, 200, status, answer)
	}
}
