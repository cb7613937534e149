package cloudinit

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/meros-project/meros/master/pool"
)

func TestUserData_FillsInEveryBlank(t *testing.T) {
	binary := Binary{"https://files.test/meros?a=1&b=2", strings.Repeat("ab", 32)}
	r := pool.Request{Masters: []string{"m1:1", "m2:1"}, JoinToken: "token", Attributes: "a:\"$(b)`c`\\\n'd: #e",
		Type: pool.Type{Resources: "cpus:8;mem:30000;gpus:1", Region: "eu"}}
	text, err := UserData(r, binary, "--reclaim-notice=/run/notice")
	require.NoError(t, err)
	require.True(t, strings.HasPrefix(text, "#cloud-config\n"))
	var config struct {
		Files []struct{ Path, Content string } `yaml:"write_files"`
		Run   []string                         `yaml:"runcmd"`
	}
	require.NoError(t, yaml.Unmarshal([]byte(text), &config))
	files := map[string]string{}
	for _, f := range config.Files {
		files[f.Path] = f.Content
	}
	require.Equal(t, "token", files["/etc/meros/slave.token"])
	require.Contains(t, files["/etc/systemd/system/meros-slave.service"], "meros slave --config /etc/meros/pool.yaml --listen")
	require.True(t, strings.HasSuffix(config.Run[0], "'"+binary.URL+"'"))
	require.Contains(t, config.Run[1], `"`+binary.SHA256+"  /usr")
	var flags map[string]string
	require.NoError(t, yaml.Unmarshal([]byte(files["/etc/meros/pool.yaml"]), &flags))
	require.Equal(t, map[string]string{"master": "m1:1,m2:1", "attributes": r.Attributes, "resources": "gpus:1", "region": "eu", "reclaim-notice": "/run/notice"}, flags)

	_, err = UserData(r, Binary{"https://files.test/'; reboot", binary.SHA256})
	require.ErrorContains(t, err, "the URL of meros")
	_, err = UserData(r, Binary{binary.URL, "abc"})
	require.ErrorContains(t, err, "64 hexadecimal digits")
	_, err = UserData(pool.Request{}, binary)
	require.ErrorContains(t, err, "no join token")
}
