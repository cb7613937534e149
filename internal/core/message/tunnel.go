package message

// DialBack asks a slave with FeatureTunnel to open a new connection to this master, and to serve its
// HTTP API on it. No core sees it; see internal/api/tunnel.
type DialBack struct {
	Ticket string // identifies the waiting client; secret, and valid once
	From   string // the client's address, for the slave's audit log
}

func (*DialBack) Kind() Kind { return KindDialBack }
