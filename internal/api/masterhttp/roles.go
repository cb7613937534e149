package masterhttp

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/http"
	"slices"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/proto/mesosv1"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
	"github.com/meros-project/meros/offer/resource"
)

type roleJSON struct {
	Name      string                     `json:"name"`
	Weight    resource.Scalar            `json:"weight"` // a number with decimals, as in Mesos
	Guarantee map[string]resource.Scalar `json:"guarantee,omitempty"`
	Limit     map[string]resource.Scalar `json:"limit,omitempty"`
	Preempt   offer.PreemptMode          `json:"preempt,omitempty"`

	DefaultTime string `json:"default_time,omitempty"`
	MaxTime     string `json:"max_time,omitempty"`

	// Reservable is how much more it may reserve, of the resources that guarantees of others bound.
	Reservable counts `json:"reservable,omitempty"`

	Frameworks []string `json:"frameworks"`
	roleUse
	Quota struct {
		Role      string `json:"role"`
		Guarantee counts `json:"guarantee"`
		Limit     counts `json:"limit"`
		Consumed  counts `json:"consumed"`
	} `json:"quota"`
}

// roleUse is what one role holds, without the roles below it.
type roleUse struct {
	Allocated counts `json:"allocated"`
	Offered   counts `json:"offered"`
	Resources counts `json:"resources"` // allocated or offered
	Reserved  counts `json:"reserved"`
	// consumed counts against the quota: reservations, and unreserved resources in use. It
	// includes the roles below.
	consumed counts
}

// counts are amounts by resource name. Ranges and sets count by their size.
type counts map[string]resource.Scalar

func (c counts) add(rs ...resource.Resource) {
	for _, r := range rs {
		c[r.Name] += r.Scalar + resource.Scalar(1000*min(r.Ranges.Count()+uint64(len(r.Set)), 1<<32))
	}
}

type roleUses map[string]*roleUse

func (all roleUses) of(role string) *roleUse {
	if all[role] == nil {
		zero := func() counts { return counts{resource.CPUs: 0, resource.Mem: 0, resource.Disk: 0, resource.GPUs: 0} }
		all[role] = &roleUse{zero(), zero(), zero(), zero(), zero()}
	}
	return all[role]
}

func usesOf(v *mastercore.View) roleUses {
	all := roleUses{}
	consume := func(role string, r resource.Resource) {
		for _, name := range append(resource.RoleAncestors(role), role) {
			all.of(name).consumed.add(r)
		}
	}
	for s := range v.Slaves() {
		for _, r := range s.Resources {
			if r.Reserved() {
				all.of(r.Role()).Reserved.add(r)
				consume(r.Role(), r)
			}
		}
		for _, x := range v.UsedByRole(s.ID) {
			all.of(x.Role).Allocated.add(x.Resources...)
			all.of(x.Role).Resources.add(x.Resources...)
			for _, r := range x.Resources {
				if !r.Reserved() && !r.Revocable {
					consume(x.Role, r)
				}
			}
		}
	}
	for o := range v.Offers() {
		all.of(o.Role).Offered.add(o.Resources...)
		all.of(o.Role).Resources.add(o.Resources...)
	}
	return all
}

// roles lists every role that has a setting, a framework or resources.
func (h *handler) roles(w http.ResponseWriter, _ *http.Request, v *mastercore.View) {
	settings := map[string]*registry.RoleRecord{}
	for r := range v.Roles() {
		settings[r.Role] = r
	}
	uses := usesOf(v)
	list := []roleJSON{}
	for _, r := range rolesWith(v, allotted(v)) {
		name := r.GetName()
		row := roleJSON{Name: name, Weight: registry.DefaultWeight, Frameworks: []string{}, roleUse: *uses.of(name)}
		for _, id := range r.GetFrameworks() {
			row.Frameworks = append(row.Frameworks, id.GetValue())
		}
		s := cmp.Or(settings[name], &registry.RoleRecord{})
		row.Weight, row.Guarantee, row.Limit, row.Preempt = cmp.Or(s.Weight, row.Weight), quantities(s.Guarantee), quantities(s.Limit), s.Preempt
		row.Quota.Role, row.Quota.Guarantee, row.Quota.Limit, row.Quota.Consumed = name, row.Guarantee, row.Limit, row.consumed
		list = append(list, row)
	}
	rowOf := func(name string) *roleJSON {
		i, found := slices.BinarySearchFunc(list, name, func(r roleJSON, name string) int { return cmp.Compare(r.Name, name) })
		if !found {
			list = slices.Insert(list, i, roleJSON{Name: name, Weight: registry.DefaultWeight, Frameworks: []string{}, roleUse: *uses.of(name)})
			q := &list[i].Quota
			q.Role, q.Guarantee, q.Limit, q.Consumed = name, counts{}, counts{}, list[i].consumed
		}
		return &list[i]
	}
	for name, use := range uses { // a tenant's role may be used only by Marathon, which the tenant does not see
		if use.Allocated[resource.CPUs] > 0 || use.Allocated[resource.Mem] > 0 || use.hasReserved() {
			rowOf(name)
		}
	}
	for name, limits := range v.TimeLimits {
		row := rowOf(name)
		if limits.Default > 0 {
			row.DefaultTime = limits.Default.String()
		}
		if limits.Max > 0 {
			row.MaxTime = limits.Max.String()
		}
	}
	addReservable(list, v)
	reply(w, map[string]any{"roles": list})
}

func (u *roleUse) hasReserved() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(u.Reserved)), func(amount resource.Scalar) bool { return amount > 0 })
}

func addReservable(list []roleJSON, v *mastercore.View) {
	guaranteed := counts{}
	for i := range list {
		maps.Copy(guaranteed, list[i].Guarantee)
	}
	reservable := v.Reservable()
	for i := range list {
		list[i].Reservable = counts{}
		for name := range guaranteed {
			if most := reservable(list[i].Name, name); most != allocator.Unlimited {
				list[i].Reservable[name] = most
			}
		}
	}
}

// quotaStatus lists every quota in configs, and the guarantees in the older form, infos.
func quotaStatus(v *mastercore.View) *mesosv1.QuotaStatus {
	out := &mesosv1.QuotaStatus{}
	for r := range v.Roles() {
		if len(r.Guarantee)+len(r.Limit) > 0 {
			out.Configs = append(out.Configs, &mesosv1.QuotaConfig{Role: &r.Role, Guarantees: mesosv1.AmountsOf(r.Guarantee), Limits: mesosv1.AmountsOf(r.Limit)})
		}
		if len(r.Guarantee) > 0 {
			out.Infos = append(out.Infos, mesosv1.QuotaInfoOf(r.Role, r.Guarantee))
		}
	}
	return out
}

func (h *handler) quota(w http.ResponseWriter, _ *http.Request, v *mastercore.View) {
	status := quotaStatus(v)
	reply(w, map[string]any{"infos": rawList(status.Infos), "configs": rawList(status.Configs)})
}

// rawList is a list of messages in Mesos' JSON form; never null.
func rawList[M mesosv1.Message](list []M) []json.RawMessage {
	out := make([]json.RawMessage, len(list))
	for i, m := range list {
		out[i] = mesosv1.RawJSON(m)
	}
	return out
}

// weights answers with the roles that have one.
func (h *handler) weights(w http.ResponseWriter, _ *http.Request, v *mastercore.View) {
	type weight struct {
		Role   string          `json:"role"`
		Weight resource.Scalar `json:"weight"`
	}
	list := []weight{}
	for r := range v.Roles() {
		if r.Weight != 0 {
			list = append(list, weight{r.Role, r.Weight})
		}
	}
	reply(w, list)
}
