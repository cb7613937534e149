package access

import (
	"slices"

	"github.com/meros-project/meros/internal/base/lazy"
)

// principalUser, among a rule's users, maps each principal to the account of its own name.
const principalUser = ":principal"

// accountName has no colon, after which a task with an image could name a group.
var accountName = lazy.Regexp(`^[A-Za-z0-9_][A-Za-z0-9_.@-]{0,63}$`)

// ownAccount returns the user that principalUser stands for. Only a slave knows whether an account is a
// person's, and the tilde asks it to check that. A tilde alone is nobody's account.
func ownAccount(p *Principal) string {
	if !accountName().MatchString(p.Name) {
		return "~"
	}
	return "~" + p.Name
}

// usersFor returns a rule's users with principalUser spelled out.
func (r *Rule) usersFor(p *Principal) []string {
	if !slices.Contains(r.Users, principalUser) {
		return r.Users
	}
	users := slices.Clone(r.Users)
	for i := range users {
		if users[i] == principalUser {
			users[i] = ownAccount(p)
		}
	}
	return users
}
