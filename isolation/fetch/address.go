package fetch

import "github.com/meros-project/meros/internal/base/egress"

// Proxy names the HTTP proxies for downloads. The zero value connects directly. The library does not
// read the environment; the meros command fills it from HTTP_PROXY, HTTPS_PROXY and NO_PROXY.
//
// Before a proxy is asked for a host, the slave resolves the name and checks every address. The
// proxy then resolves the name again, so it should itself deny the addresses that only it can reach.
type Proxy struct {
	// HTTP and HTTPS are the proxies' URLs for each scheme: [SCHEME://][USER:PASSWORD@]HOST[:PORT].
	// Each defaults to none.
	HTTP, HTTPS string
	// NoProxy lists the hosts, domains and networks that are reached directly, with commas, as in
	// NO_PROXY. Loopback always is. Defaults to none.
	NoProxy string
	// ResolvesNames passes names that the slave cannot resolve to the proxy unchecked. Defaults to
	// false: such a download fails.
	ResolvesNames bool
}

// Validate reports a proxy URL that cannot be used.
func (p Proxy) Validate() error { return egress.Proxy(p).Validate() }
