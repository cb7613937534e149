package httpguard

import (
	"net/http"

	"github.com/meros-project/meros/offer/access"
)

// KeepSlavesOut refuses slaves, which talk only to masters, even where everybody may read. It goes
// behind an access.Checker.
func KeepSlavesOut(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if p, _ := access.PrincipalFrom(r.Context()); len(p.Groups) == 1 && p.In(access.GroupSlave) {
			access.Log(r.Context(), access.ViewCluster, access.Object{}, access.Denied)
			access.WriteError(w, &access.Denial{Principal: p, Action: access.ViewCluster, Why: "a slave may call only masters"})
			return
		}
		next.ServeHTTP(w, r)
	})
}
