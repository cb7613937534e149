package marathon

import (
	"cmp"
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"github.com/meros-project/meros/framework/internal/lenient"
	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/marathon/internal/marathoncore"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/offer/access"
)

// groups serves /v2/groups and what is below.
func (c *call) groups(path string) *spec.Error {
	id := "/"
	name, version, versions := cut(path, "versions")
	apps, listed := strings.CutSuffix(path, "/apps")
	switch {
	case versions:
		path = name
	case listed && c.r.Method == http.MethodGet && !c.hasGroup(path):
		return c.groupApps(apps, false)
	}
	if path != "" {
		var err *spec.Error
		if id, err = c.id(path); err != nil {
			return err
		}
	}
	if versions {
		return c.groupVersions(id, version)
	}
	switch c.r.Method {
	case http.MethodGet:
		return c.showGroup(id, 0)
	case http.MethodPost:
		if id == "/" {
			id = "" // it stands in the body
		}
		result, err := c.withBody(Request{Do: CreateGroup, ID: id})
		if err == nil {
			c.w.Header().Set("Location", "/v2/groups"+result.Group)
		}
		return c.deployed(201, result, err)
	case http.MethodPut:
		dry, err := c.flag("dryRun", false)
		if err != nil {
			return err
		}
		partial, err := c.flag("partialUpdate", true)
		if err != nil {
			return err
		}

		result, err := c.withBody(Request{Do: PutGroup, ID: id, DryRun: dry, Replace: !partial})
		if err == nil && dry {
			if result.Steps == nil {
				result.Steps = []marathontypes.Step{}
			}
			answer := map[string]any{"steps": result.Steps}
			if len(result.Destroyed) > 0 && !c.hidesExtensions {
				answer["destroyedVolumes"] = result.Destroyed
			}
			c.reply(200, answer)
			return nil
		}
		return c.deployed(200, result, err)
	case http.MethodPatch:
		result, err := c.withBody(Request{Do: PatchGroup, ID: id})
		return c.deployed(200, result, err)
	case http.MethodDelete:
		if id == "/" {
			if err := cmp.Or(c.checkNoBody(), c.checkRootIsMeant()); err != nil {
				return err
			}
		}
		result, err := c.do(Request{Do: DeleteGroup, ID: id})
		return c.deployed(200, result, err)
	}
	return c.method(http.MethodGet, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete)
}

func (c *call) hasGroup(path string) (has bool) {
	if id, err := c.id(path); err == nil {
		c.view(func(k *marathoncore.Core) { has = k.Group(id, 0, false) != nil })
	}
	return has
}

// checkGroup answers 404 for a group that does not exist, but only to a caller who could see it.
func (c *call) checkGroup(id string) *spec.Error {
	if id != "/" && c.sees(id) && !c.hasGroup(id) {
		return noGroup(id)
	}
	return nil
}

func noGroup(id string) *spec.Error { return marathoncore.Errorf(404, "Group '%s' does not exist", id) }

func (c *call) showGroup(id string, at spec.Time) *spec.Error {
	q := c.r.URL.Query()
	var g *marathoncore.Group
	embed := embedded(q)
	c.view(func(k *marathoncore.Core) {
		if g = k.Group(id, at, slices.Contains(embed, "tasks")); g != nil {
			detail(k, g, embed)
		}
	})
	if g == nil || !c.prune(g) {
		if err := c.check(access.ViewApp, id); err != nil {
			return err
		}
	}
	switch {
	case g == nil && at != 0:
		return marathoncore.Errorf(404, "Group '%s' does not exist in version %s", id, at)
	case g == nil:
		return noGroup(id)
	}
	if q.Has("embed") {
		keep(g, q["embed"])
	}
	c.reply(200, g)
	return nil
}

// detail adds to the apps in a group what is only shown on request.
func detail(k *marathoncore.Core, g *marathoncore.Group, embed []string) {
	show(k, g.Apps, embed)
	for _, sub := range g.Groups {
		detail(k, sub, embed)
	}
}

// keep leaves out of a group what was not asked for.
func keep(g *marathoncore.Group, embed []string) {
	wants := func(what string) bool {
		return slices.ContainsFunc(embed, func(e string) bool { return strings.HasPrefix(e, "group."+what) })
	}
	if !wants("apps") {
		g.Apps = []marathontypes.App{}
	}
	if !wants("pods") {
		g.Pods = []any{}
	}
	if !wants("groups") {
		g.Groups = []*marathoncore.Group{}
	}
	for _, sub := range g.Groups {
		keep(sub, embed)
	}
}

func (c *call) groupVersions(id, version string) *spec.Error {
	if err := c.method(http.MethodGet); err != nil {
		return err
	}
	if version != "" {
		at, err := spec.ParseTime(version)
		if err != nil {
			return marathoncore.Errorf(400, "The version %v", err)
		}
		return c.showGroup(id, at)
	}
	if err := c.check(access.ViewApp, id); err != nil {
		return err
	}
	var all []spec.Time
	c.view(func(k *marathoncore.Core) { all = k.GroupVersions(id) })
	if all == nil {
		return noGroup(id)
	}
	c.reply(200, all)
	return nil
}

// pods serves /v2/pods and what is below.
func (c *call) pods(path string) *spec.Error {
	path, part, _ := strings.Cut(path, "::")
	path = strings.TrimRight(path, "/")
	if path == "" {
		return c.allPods(part)
	}
	id, err := c.appID(path)
	if err != nil {
		return err
	}
	part, rest, _ := strings.Cut(part, "/")
	switch part {
	case "":
	case "status":
		if err := c.method(http.MethodGet); err != nil {
			return err
		}
		return c.showPod(id, func(s marathoncore.PodStatus) any { return s })
	case "versions":
		return c.podVersions(id, rest)
	case "instances":
		return c.killPod(id, rest)
	default:
		return notFound(c.r.URL.Path)
	}
	switch c.r.Method {
	case http.MethodGet:
		return c.showPod(id, func(s marathoncore.PodStatus) any { return s.Spec })
	case http.MethodPut:
		keepScale, err := c.flag("keepScale", false)
		if err != nil {
			return err
		}
		return c.putPod(200, Request{Do: PutPod, ID: id, KeepScale: keepScale})
	case http.MethodDelete:
		result, err := c.do(Request{Do: DeletePod, ID: id})
		if err != nil {
			return err
		}
		c.w.Header().Set("Marathon-Deployment-Id", result.Deployment)
		c.w.WriteHeader(http.StatusAccepted)
		return nil
	}
	return c.method(http.MethodGet, http.MethodPut, http.MethodDelete)
}

func (c *call) allPods(part string) *spec.Error {
	switch {
	case part != "" && part != "status":
		return notFound(c.r.URL.Path)
	case c.r.Method == http.MethodPost && part == "":
		return c.putPod(201, Request{Do: CreatePod})
	}
	if err := c.method(http.MethodGet, http.MethodPost); err != nil {
		return err
	}
	all, id := []any{}, c.r.URL.Query().Get("id")
	c.view(func(k *marathoncore.Core) {
		for _, a := range c.visibleApps(k, "/", false) {
			if a.Pod == nil || !like(a.ID, id) {
				continue
			}
			if s, ok := k.Pod(a.ID); ok && part == "status" {
				all = append(all, s)
			} else {
				all = append(all, a.Pod)
			}
		}
	})
	c.reply(200, all)
	return nil
}

func (c *call) putPod(status int, r Request) *spec.Error {
	result, err := c.withBody(r)
	if err != nil {
		return err
	}
	c.w.Header().Set("Marathon-Deployment-Id", result.Deployment)
	if status == 201 {
		c.w.Header().Set("Location", "/v2/pods"+result.App.ID)
	}
	c.reply(status, result.App.Pod)
	return nil
}

func (c *call) showPod(id string, show func(marathoncore.PodStatus) any) *spec.Error {
	var s marathoncore.PodStatus
	ok := false
	c.view(func(k *marathoncore.Core) { s, ok = k.Pod(id) })
	if !ok {
		return noPod(id)
	}
	c.reply(200, show(s))
	return nil
}

func noPod(id string) *spec.Error { return marathoncore.Errorf(404, "Pod '%s' does not exist", id) }

func (c *call) podVersions(id, version string) *spec.Error {
	if err := c.method(http.MethodGet); err != nil {
		return err
	}
	if version == "" {
		all, err := c.listVersions(id)
		if err != nil {
			return err
		}
		if all == nil {
			return noPod(id)
		}
		c.reply(200, all)
		return nil
	}
	at, bad := spec.ParseTime(version)
	if bad != nil {
		return marathoncore.Errorf(400, "The version %v", bad)
	}
	var a *spec.App
	c.view(func(k *marathoncore.Core) { a = k.Version(id, at) })
	if a == nil || a.Pod == nil {
		return marathoncore.Errorf(404, "Pod '%s' does not exist in version %s", id, at)
	}
	c.reply(200, a.Pod)
	return nil
}

// killPod ends instances of a pod: one, or those that the body lists.
func (c *call) killPod(id, instance string) *spec.Error {
	if err := c.method(http.MethodDelete); err != nil {
		return err
	}
	ids := []string{instance}
	if instance == "" {
		b, err := c.body()
		if err != nil {
			return err
		}
		if ids, err = readIDs(b); err != nil {
			return err
		}
	}
	wipe, _ := c.flag("wipe", false) // kill reports a bad value
	skipsEnded := instance == "" && !wipe

	r, killed := Request{ID: id, Host: noHost}, []marathoncore.KilledInstance{}
	c.view(func(k *marathoncore.Core) {
		for _, id := range ids {
			i, known := k.KilledInstance(id)
			if known {
				killed = append(killed, i)
			}
			if known || !skipsEnded {
				r.Instances = append(r.Instances, id)
			}
		}
	})
	return c.kill(r, func(Result) {
		if instance != "" && len(killed) == 1 {
			c.reply(200, killed[0])
		} else {
			c.reply(200, killed)
		}
	})
}

// readIDs reads a list of ids, which may be empty.
func readIDs(body []byte) (ids []string, err *spec.Error) {
	if body, bad := lenient.Clean(body); bad != nil || json.Unmarshal(body, &ids) != nil || ids == nil {
		return nil, marathoncore.Errorf(400, "The body must be a list of ids.")
	}
	return ids, nil
}
