package main

import "github.com/meros-project/meros/framework/web"

// trust admits the test's requests, which have no credentials. The build of the last release
// replaces this file, because that release trusts all callers and lacks the function.
var trust = web.TrustCallers
