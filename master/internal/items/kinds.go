package items

// The kinds of items that several duties read. Any other kind is declared by the duty that owns it.
const (
	AuthorityKind = "ca"             // one item with an empty key, a ca.State
	HolderKind    = "holder"         // by holder ID, each a ca.Holder
	TokenKind     = "token"          // by token ID, each a ca.Grant
	BarredKind    = "barred-replica" // by address, since when the replicas' secret no longer admits it
	FilesKind     = "files"          // one item with an empty key, the file server's record
	PolicyKind    = "policy"         // one item under PolicyKey: the policy's JSON, compressed with gzip
)

// PolicyKey is the key of the access policy.
const PolicyKey = "cluster"

// FormerMasterKind has an item, by holder ID, for each master's certificate from before a restore.
// Its value is the date.
const FormerMasterKind = "former-master"
