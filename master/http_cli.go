package master

import "github.com/meros-project/meros/internal/masterhttp"

func (m *Master) cliSource() masterhttp.CLISource { return masterhttp.CLISource{} }
