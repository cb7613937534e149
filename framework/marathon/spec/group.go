package spec

import (
	"encoding/json"
	"strings"

	"github.com/meros-project/meros/internal/core/appid"
)

// GroupInfo is what a group says itself, beside what is in it.
type GroupInfo struct {
	Dependencies []string `json:"dependencies"`
	EnforceRole  bool     `json:"enforceRole"`
}

// A Group is what a client sent about a group. The fields beginning with Has tell a list that is empty from one that was not sent.
type Group struct {
	ID                          string
	GroupInfo                   // Dependencies is nil if nothing was said of them
	Apps, Pods                  []*App
	Groups                      []*Group
	HasApps, HasPods, HasGroups bool
	HasEnforceRole              bool
	Rollback                    Time     // to go back to; nothing else is set then
	ScaleBy                     *float64 // to multiply all instances by; nothing else is set then
}

// maxDepth bounds groups in groups.
const maxDepth = 32

// Group reads a group. An id in the body is resolved against the one given, and must not lead out of
// it. With "" the body must have one.
func (r *Reader) Group(id string, body []byte) (*Group, *Error) {
	c := checker{reader: r}
	o, ok := c.open(body)
	if !ok {
		return nil, c.malformed()
	}
	var members groupReader
	g := members.group(&o, id, "/", 0)
	o.close()
	if err := c.malformed(); err != nil {
		return nil, err
	}
	if members.invalid != nil {
		return nil, members.invalid
	}
	return g, nil
}

type groupReader struct {
	invalid *Error // the first app that is not valid
	members int    // apps, pods and groups so far
}

// maxMembers bounds the apps, pods and groups of a request.
const maxMembers = 10_000

// full reports whether the member at path is one too many. Nothing of o is read then.
func (r *groupReader) full(o *object, path string) bool {
	if r.members++; r.members <= maxMembers {
		return false
	}
	if r.members == maxMembers+1 {
		r.check(Invalid("/", "is one too many, there must be at most %d apps, pods and groups", maxMembers), path)
	}
	o.fields = nil
	return true
}

func (r *groupReader) group(o *object, id, base string, depth int) *Group {
	g, named := &Group{ID: id}, o.has("id")
	if id == "" {
		o.id("id", &g.ID, base)
	} else {
		g.ID = o.groupBelow(id)
	}
	if depth > maxDepth {
		o.add(o.path, "is the %dth group in a group, must be at most %d deep", depth, maxDepth)
		o.fields = nil
		return g
	}
	var by float64
	switch {
	case depth == 0 && o.hasOnly("version"):
		read(o, "version", &g.Rollback, versionForm)
		return g
	case depth == 0 && o.hasOnly("scaleBy") && o.number("scaleBy", &by):
		o.need(by >= 0 && by <= 1000, o.path+"/scaleBy", "is %v, must be 0 to 1000", by)
		g.ScaleBy = &by
		return g
	case o.hasOnly("version"):
		r.checkAlone(o, "version")
	}
	r.checkAlone(o, "scaleBy")

	if g.HasEnforceRole = o.flag("enforceRole", &g.EnforceRole); g.EnforceRole && (g.ID == "/" || appid.Parent(g.ID) != "/") {
		o.add(o.path+"/enforceRole", "is true, must only be so for a top-level group")
	}
	if o.texts("dependencies", &g.Dependencies) {
		if len(g.Dependencies) > maxList {
			r.check(Invalid("/dependencies", "has %d, must have at most %d", len(g.Dependencies), maxList), o.path)
		}
		for i, dependency := range g.Dependencies {
			if strings.HasPrefix(dependency, ".") { // from the group itself; a plain name is a sibling
				g.Dependencies[i] = strings.TrimSuffix(g.ID, "/") + "/" + dependency
			}
		}
		g.Dependencies = o.absolute("dependencies", g.Dependencies, appid.Parent(g.ID))
	} else if o.reader.Replace {
		g.Dependencies = []string{}
	}
	g.HasApps = o.objects("apps", func(o *object) {
		if r.full(o, o.path) {
			return
		}
		a := o.app(NewApp(""), g.ID)
		r.check(a.Validate(), o.path)
		r.inside(o, a.ID, g.ID)
		g.Apps = append(g.Apps, a)
	})
	g.HasPods = o.list("pods", func(path string, raw json.RawMessage) {
		if r.full(o, path) {
			return
		}
		o.reader.Within(path, func() {
			a, err := o.reader.pod("", g.ID, raw)
			r.check(err, path)
			if err == nil {
				g.Pods = append(g.Pods, a)
			}
		})
	})
	g.HasGroups = o.objects("groups", func(o *object) {
		if r.full(o, o.path) {
			return
		}
		sub := r.group(o, "", g.ID, depth+1)
		r.inside(o, sub.ID, g.ID)
		g.Groups = append(g.Groups, sub)
	})

	// A group that was read from Marathon has a version too, beside its ID and its members.
	if isDefinition := named && r.members > 0; !isDefinition {
		r.checkAlone(o, "version")
	}
	o.ignore("version")
	return g
}

// checkAlone refuses a field that asks for a rollback or for scaling in the midst of a definition.
func (r *groupReader) checkAlone(o *object, name string) {
	if raw, there := o.take(name); there {
		r.check(Invalid("/"+name, "is %s, must be left out, or be the only field of the request apart from id", shown(raw)), o.path)
	}
}

// groupBelow returns the group that a request to path is about.
func (o *object) groupBelow(path string) string {
	var id string
	if !o.text("id", &id) || id == "" && path != "/" {
		return path
	}
	// Clients such as meros apply send {"id": "blog"} to /blog, and do not mean /blog/blog.
	if fromRoot, err := appid.Canonical(id, "/"); err == nil && id[0] != '/' && strings.HasSuffix(path, fromRoot) {
		return path
	}

	full, err := appid.Canonical(id, path)
	switch {
	case err != nil:
		o.add(o.path+"/id", "%v", err)
	case !appid.Under(full, path):
		o.add(o.path+"/id", "is %s, must be the group %s of the path, or inside it", full, path)
	default:
		return full
	}
	return path
}

func (r *groupReader) check(err *Error, path string) {
	if err != nil && r.invalid == nil {
		r.invalid = err.In(path)
	}
}

func (r *groupReader) inside(o *object, id, group string) {
	if id != "" && id != "/" && appid.Parent(id) != group {
		r.check(Invalid("/id", "is %s, must be inside the group %s", id, group), o.path)
	}
}

// Only says what a change of a group must be that may change nothing but its enforceRole.
func (g *Group) Only() *Error {
	if !g.HasEnforceRole || g.HasApps || g.HasPods || g.HasGroups || g.Dependencies != nil || g.Rollback != 0 || g.ScaleBy != nil {
		return Invalid("/", "must have enforceRole and nothing else: all else is changed with PUT")
	}
	return nil
}

// Scaled is the app with another number of instances.
func (a *App) Scaled(n int) *App {
	out := *a
	out.Instances = n
	if a.Pod != nil {
		pod := *a.Pod
		pod.Scaling.Instances = n
		out.Pod = &pod
	}
	return &out
}

// WithRole is the app or pod with another role.
func (a *App) WithRole(role string) *App {
	out := *a
	out.Role = role
	if a.Pod != nil {
		pod := *a.Pod
		pod.Role, out.Pod = role, &pod
	}
	return &out
}

// RunsAs returns the user that the app or pod names. A pod's containers may name others.
func (a *App) RunsAs() string {
	if a.Pod != nil {
		return a.Pod.User
	}
	return a.User
}

// WithUser returns a copy of the app or pod that names a user.
func (a *App) WithUser(user string) *App {
	out := *a
	if a.Pod == nil {
		out.User = user
		return &out
	}
	pod := *a.Pod
	pod.User, pod.parts, out.Pod = user, nil, &pod
	for i, part := range a.Pod.parts {
		if pod.Containers[i].User == "" {
			part = part.WithUser(user)
		}
		pod.parts = append(pod.parts, part)
	}
	return &out
}
