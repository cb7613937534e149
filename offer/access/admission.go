package access

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// An Admission restricts what the tasks of its principals may use. One entry applies to a caller:
// that for its name, else the first for one of its groups, else that for "*". A nil list allows
// everything, and an empty one nothing.
type Admission struct {
	// Principals are required, and as in a Rule.
	Principals []string `json:"principals"`
	// HostPaths may be mounted, or fetched with file://. "/srv/a" is that path alone, and "/srv/a/*"
	// also those below it. The suffix ":ro" allows reading only.
	HostPaths []string `json:"host_paths,omitzero"`
	// Images are full names such as "docker.io/library/nginx", each with its tags and the names
	// below it, or prefixes that end in "*". ":none" allows tasks without an image.
	Images []string `json:"images,omitzero"`
	// Networks are "host", "bridge" and "none".
	Networks []string `json:"networks,omitzero"`
	// Limits are the most of each resource that one task may request or have as its limit. A tenant
	// gets gpu_shares only if they are named here. In Go they count thousandths; see resource.Units.
	Limits map[string]resource.Scalar `json:"limits,omitempty"`
	// LimitRatio is how many times its request a task's limit may be, at least 1. Zero means any.
	LimitRatio float64 `json:"limit_ratio,omitempty"`
	// ServicePorts are ports or ranges such as "10080-10089". If it is nil, a tenant's Marathon apps may
	// have any from 1024 up, and the tasks of its own frameworks none.
	ServicePorts []string `json:"service_ports,omitzero"`
	// ServiceAccess is given to new and changed Marathon apps and pods with ports that set none. Batch
	// jobs, and the tasks of controllers and of the principal's own frameworks, get it if they have
	// offer.AccessDefault and no service port. AccessAnyone only spares an app the choice.
	ServiceAccess offer.ServiceAccess `json:"service_access,omitzero"`
	// Endless, if false, refuses tasks that are marked as services, which a role's default time limit does
	// not bind. Marathon's apps are. Defaults to true.
	Endless *bool `json:"endless,omitempty"`
	// DiskIO is the highest offer.Task.DiskIO, and is given to work that sets none.
	DiskIO offer.DiskIO `json:"disk_io,omitzero"`
	// Runners are the names allowed in offer.Task.Runner. If it is nil, a tenant may name none.
	Runners []string `json:"runners,omitzero"`
}

const noImage = ":none"

// misspelledResources are refused, because a limit on a resource that no task has would limit nothing.
var misspelledResources = map[string]string{"memory": "mem", "ram": "mem", "cpu": "cpus", "gpu": "gpus", "disks": "disk"}

func (a Admission) validate(where string) error {
	for _, text := range a.HostPaths {
		if dir, _, _ := parseHostPath(text); !plainText(text) || !path.IsAbs(dir) || path.Clean(dir) != dir || strings.ContainsAny(dir, "*:") {
			return invalid(where+"host_paths", text, "an absolute path such as /srv/a, or /srv/a/* with those below it; either may end in :ro")
		}
	}
	for _, text := range a.Images {
		prefix := strings.TrimSuffix(text, "*")
		full := prefix == "" || offercheck.DockerReference(prefix+"/x") == prefix+"/x"
		if !plainText(text) || strings.Contains(prefix, "*") || !full {
			return invalid(where+"images", text, "a name with its registry, such as docker.io/library/nginx; a prefix that ends in *; or :none")
		}
	}
	for _, text := range a.Networks {
		if !slices.Contains([]string{"host", "bridge", "none"}, strings.ToLower(text)) {
			return invalid(where+"networks", text, "host, bridge, none")
		}
	}
	for _, name := range slices.Sorted(maps.Keys(a.Limits)) {
		if resource.ValidateName(name) != nil || name != strings.ToLower(name) || a.Limits[name] < 0 {
			return invalid(where+"limits", name+": "+a.Limits[name].String(), "a resource in lower case, such as mem, with an amount of 0 or more")
		}
		if meant := misspelledResources[name]; meant != "" {
			return invalid(where+"limits", name, "a resource as slaves name it; this one is "+meant)
		}
	}
	for _, text := range a.ServicePorts {
		if _, _, ok := parsePortRange(text); !ok {
			return invalid(where+"service_ports", text, "a port from 1 to 65535, or a range such as 10080-10089")
		}
	}
	for _, name := range a.Runners {
		if offercheck.ValidateRunner(name) != nil {
			return invalid(where+"runners", name, "the name of a slave's runner, in lower-case letters, digits and -")
		}
	}
	if a.DiskIO.Validate() != nil {
		return invalid(where+"disk_io", fmt.Sprintf("bandwidth %d, iops %d", a.DiskIO.Bandwidth, a.DiskIO.IOPS), "a bandwidth from 1 MiB/s and iops from 2, each up to 1000000000")
	}
	if a.LimitRatio != 0 && !(a.LimitRatio >= 1 && a.LimitRatio <= 1e6) {
		return invalid(where+"limit_ratio", fmt.Sprint(a.LimitRatio), "1 to 1000000")
	}
	return nil
}

func parseHostPath(text string) (dir string, below, readOnly bool) {
	text, readOnly = strings.CutSuffix(text, ":ro")
	if text == "/*" {
		return "/", true, readOnly
	}
	dir, below = strings.CutSuffix(text, "/*")
	return dir, below, readOnly
}

// Admit checks everything that a finished task asks for, except its user and its role. Masters call
// it for each launch, and Marathon and Chronos for the tasks that a definition makes. Group is the
// executor of the task's launch group, or nil. A denial is audited as one of RunAs on o.
func (t Terms) Admit(ctx context.Context, o Object, task *offer.Task, group *offer.Executor) error {
	for i := range task.Secrets {
		if err := Check(ctx, UseSecret, Object{Name: task.Secrets[i].Name, Framework: o.Framework, Task: task.ID}); err != nil {
			return err
		}
	}
	if name := task.Principal.Name; name != "" {
		if err := Check(ctx, UsePrincipal, Object{Name: name, Framework: o.Framework, Task: task.ID}); err != nil {
			return err
		}
	}
	if t.table == nil {
		return nil
	}
	mayShareGPU := false
	if n, ok := t.table.terms.admission.find(&t.principal); ok {
		if why := t.table.policy.Admission[n].refuses(task, group); why != "" {
			return t.Deny(ctx, RunAs, o, why)
		}
		_, mayShareGPU = t.table.policy.Admission[n].Limits[resource.GPUShares]
	}
	if sharesGPU(task, group) && !mayShareGPU && t.Capped() && !t.IsService() {
		return t.Deny(ctx, RunAs, o, "a share of a GPU does not keep tasks apart (allowed: for a tenant whose admission rule has gpu_shares in its limits)")
	}
	if why := t.refusesRunner(task.Runner); why != "" {
		return t.Deny(ctx, RunAs, o, why)
	}
	return t.admitService(ctx, o, task)
}

// refusesRunner returns why the caller may not use a named runner, or "". A runner may confine less
// than the slave's own, so tenants get none by default. Marathon, Chronos and launchers that serve
// others have checked their users.
func (t Terms) refusesRunner(name string) string {
	if name == "" {
		return ""
	}
	var allowed []string
	if n, ok := t.table.terms.admission.find(&t.principal); ok {
		allowed = t.table.policy.Admission[n].Runners
	}
	unrestricted := allowed == nil && (!t.Capped() || t.publishesForOthers())
	if unrestricted || slices.Contains(allowed, name) {
		return ""
	}
	return fmt.Sprintf("the admission rules refuse the runner %.40q (allowed: runners %.200q)", name, allowed)
}

func sharesGPU(task *offer.Task, group *offer.Executor) bool {
	for _, e := range [...]*offer.Executor{group, task.Executor} {
		if e != nil && e.Resources.Scalar(resource.GPUShares) > 0 {
			return true
		}
	}
	return task.Resources.Scalar(resource.GPUShares) > 0
}

// DiskIO returns the disk limits of the caller's work: its own, and Admission.DiskIO for each that it
// does not set. A policy that is not enforced gives none.
func (t Terms) DiskIO(own offer.DiskIO) offer.DiskIO {
	if !t.enforced() {
		return own
	}
	n, ok := t.table.terms.admission.find(&t.principal)
	if !ok {
		return own
	}
	rule := t.table.policy.Admission[n].DiskIO
	return offer.DiskIO{Bandwidth: cmp.Or(own.Bandwidth, rule.Bandwidth), IOPS: cmp.Or(own.IOPS, rule.IOPS)}
}

// HostRoots returns the paths of the caller's Admission.HostPaths. A symbolic link must not lead a
// host path out of the first of them that contains it. The writable ones come first, outermost first,
// because the caller could replace one that lies in another with a link. The read-only ones follow,
// innermost first, because an operator's link may lead to each.
//
// It returns none for a service such as Marathon, whose tasks have their own users' roots.
func (t Terms) HostRoots() []string {
	if !t.enforced() {
		return nil
	}
	n, ok := t.table.terms.admission.find(&t.principal)
	if !ok || len(t.table.policy.Admission[n].HostPaths) == 0 || t.publishesForOthers() {
		return nil
	}

	var writable, readOnly []string
	for _, text := range t.table.policy.Admission[n].HostPaths {
		if dir, _, onlyReads := parseHostPath(text); onlyReads {
			readOnly = append(readOnly, dir)
		} else {
			writable = append(writable, dir)
		}
	}
	slices.Sort(writable)
	slices.Sort(readOnly)
	slices.Reverse(readOnly)
	return append(writable, readOnly...)
}

// refuses returns why a task may not run, or "".
func (a *Admission) refuses(t *offer.Task, group *offer.Executor) string {
	if t.Endless && a.Endless != nil && !*a.Endless {
		return "the admission rules refuse an endless task, such as an app's (allowed: tasks under the role's time limits)"
	}
	customExecutor := t.Executor != nil || group != nil && !group.Default
	if a.DiskIO != (offer.DiskIO{}) && customExecutor {
		return "the admission rules refuse a custom executor or a warm worker, which has no disk limits (allowed: a task with its own process)"
	}
	if why := cmp.Or(refusesRate("bandwidth", t.DiskIO.Bandwidth, a.DiskIO.Bandwidth), refusesRate("iops", t.DiskIO.IOPS, a.DiskIO.IOPS)); why != "" {
		return why
	}
	for _, e := range [...]*offer.Executor{group, t.Executor} {
		if e != nil {
			asTask := offer.Task{Command: e.Command, Image: e.Image, Network: e.Network, Volumes: e.Volumes, Resources: e.Resources}
			if why := a.refusesContainer(&asTask, !e.Default); why != "" {
				return "its executor: " + why
			}
		}
	}
	return a.refusesContainer(t, t.Command != nil || t.Function != "")
}

// refusesRate checks one of a task's disk limits. Zero means no limit in both numbers.
func refusesRate(name string, rate, most int) string {
	switch {
	case most != 0 && rate == 0:
		return fmt.Sprintf("the admission rules refuse unlimited disk %[1]s (allowed: at most %[2]d; set diskIO.%[1]s or --disk-%[1]s)", name, most)
	case most != 0 && rate > most:
		return fmt.Sprintf("the admission rules refuse disk %s %d (allowed: at most %d)", name, rate, most)
	}
	return ""
}

// refusesContainer checks one container. Unless it runs a process, its defaults mean nothing.
func (a *Admission) refusesContainer(t *offer.Task, runs bool) string {
	refusal := func(what, value string, allowed []string) string {
		return fmt.Sprintf("the admission rules refuse the %s %.200q (allowed: %.200q)", what, value, allowed[:min(len(allowed), 20)])
	}
	switch {
	case a.Images == nil:
	case t.Image != nil && !a.allowsImage(offercheck.DockerReference(t.Image.Reference)):
		return refusal("image", t.Image.Reference, a.Images)
	case t.Image == nil && runs && !slices.Contains(a.Images, noImage):
		return refusal("image", noImage, a.Images)
	}
	network := strings.ToLower(t.Network.String())
	if a.Networks != nil && (runs || t.Network != offer.NetworkHost) &&
		!slices.ContainsFunc(a.Networks, func(text string) bool { return strings.EqualFold(text, network) }) {
		return refusal("network", network, a.Networks)
	}
	for i := range t.Volumes {
		if v := &t.Volumes[i]; v.HostPath != "" && !a.allowsPath(v.HostPath, v.ReadOnly) {
			return refusal("host path", v.HostPath+map[bool]string{true: ":ro"}[v.ReadOnly], a.HostPaths)
		}
	}
	if t.Command != nil && a.HostPaths != nil {
		for _, source := range t.Command.URIs {
			u, err := url.Parse(source.Value)
			if err != nil {
				return "the admission rules refuse a URI that cannot be parsed"
			}
			if u.Scheme != "http" && u.Scheme != "https" && !a.allowsPath(u.Path, true) {
				return refusal("host path", u.Path+":ro", a.HostPaths)
			}
		}
	}
	return a.refusesAmounts(t)
}

func (a *Admission) allowsImage(image string) bool {
	return !strings.Contains(image, "/..") && slices.ContainsFunc(a.Images, func(text string) bool {
		prefix, star := strings.CutSuffix(text, "*")
		rest, ok := strings.CutPrefix(image, prefix)
		if !ok || star || rest == "" || strings.HasSuffix(prefix, "/") {
			return ok
		}
		// After a bare host, a colon begins a port and so names another registry.
		return rest[0] == '/' || (rest[0] == ':' || rest[0] == '@') && strings.Contains(prefix, "/")
	})
}

func (a *Admission) allowsPath(name string, readOnly bool) bool {
	return a.HostPaths == nil || path.Clean(name) == name && slices.ContainsFunc(a.HostPaths, func(text string) bool {
		dir, below, onlyReads := parseHostPath(text)
		return (readOnly || !onlyReads) && (name == dir || below && strings.HasPrefix(name, strings.TrimSuffix(dir, "/")+"/"))
	})
}

func (a *Admission) refusesAmounts(t *offer.Task) string {
	if len(a.Limits) == 0 && a.LimitRatio == 0 {
		return ""
	}
	requests := t.Resources.Quantities()
	for _, q := range requests {
		if most, ok := a.Limits[q.Name]; ok && q.Amount > most {
			return fmt.Sprintf("the admission rules refuse a request of %v %s (allowed: at most %v)", q.Amount, q.Name, most)
		}
	}
	for _, l := range t.Limits {
		most, bounded := a.Limits[l.Name]
		if byRatio := resource.Scalar(min(a.LimitRatio*float64(requests.Get(l.Name)), 1<<62)); a.LimitRatio > 0 && (!bounded || byRatio < most) {
			most, bounded = byRatio, true
		}
		switch {
		case bounded && l.Amount == offer.NoLimit:
			return fmt.Sprintf("the admission rules refuse unlimited %.40s (allowed: a limit of at most %v)", l.Name, most)
		case bounded && l.Amount > most:
			return fmt.Sprintf("the admission rules refuse a limit of %v %.40s (allowed: at most %v)", l.Amount, l.Name, most)
		}
	}
	return ""
}
