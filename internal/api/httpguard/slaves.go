package httpguard

import (
	"context"
	"net/http"
	"slices"

	"github.com/meros-project/meros/offer/access"
)

// KeepSlavesOut refuses slaves, which talk only to masters, even where everybody may read. It goes
// behind an access.Checker that has this authorizer.
func KeepSlavesOut(authorizer access.Authorizer, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p, _ := access.PrincipalFrom(r.Context())
		hasOtherGroup := slices.ContainsFunc(p.Groups, func(g string) bool { return g != access.GroupSlave && g != access.GroupCertified })
		if !p.In(access.GroupSlave) || hasOtherGroup {
			next.ServeHTTP(w, r)
			return
		}

		if p.In(access.GroupCertified) {
			switch granted, err := grantsCertified(r.Context(), authorizer); {
			case err != nil:
				access.WriteError(w, err)
				return
			case granted:
				next.ServeHTTP(w, r)
				return
			}
		}
		access.Log(r.Context(), access.ViewCluster, access.Object{}, access.Denied)
		access.WriteError(w, &access.Denial{Principal: p, Action: access.ViewCluster, Why: "a slave may call only masters"})
	})
}

// A GroupGranter is an Authorizer that can say whether its policy grants something to a group.
type GroupGranter interface {
	GrantsGroup(ctx context.Context, group string) (bool, error)
}

func grantsCertified(ctx context.Context, authorizer access.Authorizer) (bool, error) {
	switch a := authorizer.(type) {
	case GroupGranter:
		return a.GrantsGroup(ctx, access.GroupCertified)
	case *access.Table:
		member := access.Principal{Groups: []string{access.GroupCertified}}
		return a.Enforced() && len(a.For(member).Rules) > len(a.For(access.Principal{}).Rules), nil
	}
	return true, nil // a program's own rules are unknown, so they decide
}
