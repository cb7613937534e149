package master

import "github.com/meros-project/meros/internal/masterhttp"

func (m *Master) compatSource() masterhttp.CompatSource { return masterhttp.CompatSource{} }
