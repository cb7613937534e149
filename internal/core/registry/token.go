package registry

import (
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/offer"
)

// MaxTokens bounds the stored tokens, usable or not. It is part of the meaning of the log.
const MaxTokens = 64

// A Token lets one new master join. Only the hash of its secret is stored. A used token is kept
// until its place is needed, so that a second user learns who used it.
type Token struct {
	Hash    Key       // of the secret
	Expires time.Time // the moment from which it cannot be used
	Member  string    // id of the master that has used it; empty before
}

// AddToken stores a token that is valid from At until Expires.
type AddToken struct {
	Hash    Key
	Expires time.Time
	At      time.Time
}

// UseToken consumes a token. It refuses one that is unknown, used, or expired at At.
type UseToken struct {
	Hash   Key
	Member string
	At     time.Time
}

// OpKind implements Op.
func (*AddToken) OpKind() OpKind { return OpAddToken }

// OpKind implements Op.
func (*UseToken) OpKind() OpKind { return OpUseToken }

func (s *State) addToken(op *AddToken) *offer.Refusal {
	at, expires := wallTime(op.At), wallTime(op.Expires)
	if op.Hash == (Key{}) || !at.Before(expires) {
		return refuse(offer.ReasonInvalidField, "token: must have a hash, and expire after it was made")
	}
	if slices.ContainsFunc(s.header.Tokens, func(t Token) bool { return t.Hash == op.Hash }) {
		return refuse(offer.ReasonDuplicateID, "token: is there already")
	}
	tokens := slices.Clone(s.header.Tokens) // views share it
	if len(tokens) >= MaxTokens {
		i := slices.IndexFunc(tokens, func(t Token) bool { return t.Member != "" || !at.Before(t.Expires) })
		if i < 0 {
			return refuse(offer.ReasonLimitReached, "tokens: %d can be used, the most that is allowed", MaxTokens)
		}
		tokens = slices.Delete(tokens, i, i+1) // the oldest that is used or expired
	}
	s.header.Tokens = append(tokens, Token{Hash: op.Hash, Expires: expires})
	return nil
}

func (s *State) useToken(op *UseToken) *offer.Refusal {
	if bad := offercheck.ValidateText("member", op.Member, maxName); bad != nil {
		return bad
	}
	i := slices.IndexFunc(s.header.Tokens, func(t Token) bool { return t.Hash == op.Hash })
	switch {
	case op.Member == "":
		return refuse(offer.ReasonInvalidField, "member: must not be empty")
	case i < 0:
		return refuse(offer.ReasonForbidden, "the token is not one of this cluster's, or has long expired")
	case s.header.Tokens[i].Member != "":
		return refuse(offer.ReasonForbidden, "the token was used by master %s: each lets one master join", s.header.Tokens[i].Member)
	case !wallTime(op.At).Before(s.header.Tokens[i].Expires):
		return refuse(offer.ReasonForbidden, "the token has expired at %s", s.header.Tokens[i].Expires.Format(time.RFC3339))
	}
	s.header.Tokens = slices.Clone(s.header.Tokens)
	s.header.Tokens[i].Member = op.Member
	return nil
}
