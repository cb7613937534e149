package marathoncore

import (
	"fmt"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/marathon/spec"
)

func TestOverlap_WhichChecksAllowIt(t *testing.T) {
	const (
		bridge    = `"networks":[{"mode":"container/bridge"}],"container":{"type":"MESOS","portMappings":[{"name":"http-api","containerPort":80,"hostPort":%d}]},`
		command   = `"healthChecks":[{"protocol":"COMMAND","command":{"value":"curl localhost:80"}}]`
		fixedPort = `"requirePorts":true,"portDefinitions":[{"name":"http-api","port":31000}],`
	)
	for fields, want := range map[string]bool{
		`"labels":{}`:                                           true,
		`"healthChecks":[{}]`:                                   true,
		`"healthChecks":[{"port":8080}]`:                        false,
		`"healthChecks":[{},{"port":8080}]`:                     false,
		`"healthChecks":[{"protocol":"MESOS_TCP"}]`:             true,
		`"healthChecks":[{"protocol":"MESOS_TCP","port":8080}]`: false,
		command: false,
		`"portDefinitions":[{"name":"http-api"}],"readinessChecks":[{}]`:                true,
		fixedPort + `"readinessChecks":[{}]`:                                            false,
		fixedPort + `"healthChecks":[{}]`:                                               false,
		fmt.Sprintf(bridge, 0) + command:                                                true,
		fmt.Sprintf(bridge, 0) + `"healthChecks":[{}]`:                                  true,
		fmt.Sprintf(bridge, 0) + `"healthChecks":[{"port":80}]`:                         false,
		fmt.Sprintf(bridge, 31000) + `"healthChecks":[{}]`:                              false,
		fmt.Sprintf(bridge, 0) + `"healthChecks":[{"protocol":"MESOS_HTTP","port":80}]`: true,
		`"networks":[{"mode":"container"}],"healthChecks":[{"port":80}]`:                true,
	} {
		given, err := new(spec.Reader).App(spec.NewApp("/web"), "/", []byte(`{"cmd":"serve",`+fields+`}`))
		require.Nil(t, err, fields)
		assert.Equal(t, want, reachOfChecks(given.App, "") == onlyItself, fields)
	}

	for check, want := range map[string]bool{
		`{"tcp":{"endpoint":"api"}}`:                       true,
		`{"exec":{"command":{"shell":"true"}}}`:            false,
		`{"exec":{"command":{"shell":"probe $PORT_API"}}}`: true,
	} {
		const container = `"exec":{"command":{"shell":"serve"}},"resources":{"cpus":0.1,"mem":32}`
		pod, err := (&spec.Reader{Strict: true}).Pod("/pod", fmt.Appendf(nil, `{"id":"/pod","containers":[{"name":"a",%s},
			{"name":"b",%[1]s,"endpoints":[{"name":"api","hostPort":0}],"healthCheck":%s}]}`, container, check))
		require.Nil(t, err, check)
		assert.Equal(t, want, reachOfChecks(pod, "") == onlyItself, check)
	}
}

func TestOverlap_WhichCommandsAllowIt(t *testing.T) {
	reach := func(command, fields, prefix string) checkReach {
		given, err := new(spec.Reader).App(spec.NewApp("/web"), "/",
			fmt.Appendf(nil, `{"cmd":"serve",%s,"healthChecks":[{"protocol":"COMMAND","command":{"value":%q}}]}`, fields, command))
		require.Nil(t, err, fields)
		return reachOfChecks(given.App, prefix)
	}
	const onePort = `"portDefinitions":[{"name":"api"}]`

	for _, command := range []string{"curl http://127.0.0.1:$PORT0/", `curl -H 'A: b' "http://$HOST:${PORT}/"`, "probe $PORT_API >/dev/null 2>&1\n"} {
		assert.Equal(t, onlyItself, reach(command, onePort, ""), command)
	}
	for _, command := range []string{"probe $HOST", "probe $PORT1", "probe $PORTAL", "probe $PORT_0", "probe $PORT_1", "probe ${PORT0:+80}",
		"probe '$PORT0'", `probe \$PORT0`, "probe $$PORT0", "probe # $PORT0", "echo $PORT0; probe", "echo $PORT0\nprobe", "probe $PORT0 &",
		`sh -c "probe $PORT0 || probe 80"`, "probe $(lookup $PORT0)", "probe `lookup $PORT0`"} {
		assert.Equal(t, unknownReach, reach(command, onePort, ""), command)
	}
	for _, fields := range []string{`"portDefinitions":[]`, `"env":{"PORT0":"80"}`, `"requirePorts":true,"portDefinitions":[{},{"port":31000}]`,
		`"container":{"type":"DOCKER","docker":{"image":"web","parameters":[{"key":"env","value":"PORT0=80"}]}}`} {
		assert.Equal(t, unknownReach, reach("probe $PORT0", fields, ""), fields)
	}
	assert.Equal(t, unknownReach, reach("probe $PORT0", onePort, "M_"))
	assert.Equal(t, onlyItself, reach("probe $M_PORT0", onePort, "M_"))
}

func FuzzExpandedVariables(f *testing.F) {
	f.Add(`curl "$HOST:${PORT0}" '$A' ${ $`)
	f.Fuzz(func(t *testing.T, command string) {
		for _, name := range expandedVariables(command) {
			require.Regexp(t, `\$(`+name+`\b|\{`+name+`\})`, command)
		}
		require.Empty(t, expandedVariables(command+"; true"))
	})
}

func TestOverlap_AdviceForACommandKeepsInstancesUp(t *testing.T) {
	w := newWorld(t, marathontypes.Config{Seed: 1})
	do := func(cmd, input string) { w.run(t, &datadriven.TestData{Cmd: cmd, Input: input}) }
	w.begin()
	do("create", `{"id":"web","cmd":"old","instances":3,"constraints":[["hostname","UNIQUE"]]}`)
	do("place", "")
	do("run", "web1 web2 web3")
	w.pass(time.Minute)

	w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/web", Body: []byte(`{"healthChecks":[{"protocol":"COMMAND","command":{"value":"./check"}}]}`)})
	w.pass(2 * time.Minute)
	require.Equal(t, []string{"deployment-stuck"}, w.problemCodes())
	require.Regexp(t, "cannot tell.*minimumHealthCapacity to 0.66,", w.c.problems[0].Advice)

	w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/web", Force: true, Body: []byte(`{"upgradeStrategy":{"minimumHealthCapacity":0.66}}`)})
	require.Equal(t, 2, w.c.appOf("/web").count(available, terminating))
}

// blockUpgrade leaves the new instance of an app without a place, while the old one passes a check
// every 5 s.
func blockUpgrade(t *testing.T, port string, lasting time.Duration) *world {
	w := newWorld(t, marathontypes.Config{Seed: 1})
	do := func(cmd, input string) { w.run(t, &datadriven.TestData{Cmd: cmd, Input: input}) }
	passChecks := func(d time.Duration) {
		for range d / (5 * time.Second) {
			w.pass(5 * time.Second)
			do("well", "web1")
		}
	}
	w.begin()
	do("create", `{"id":"web","cmd":"old","constraints":[["hostname","UNIQUE"]],"healthChecks":[{"intervalSeconds":5,`+port+`}]}`)
	do("place", "")
	do("run", "web1")
	passChecks(time.Minute)

	w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/web", Body: []byte(`{"cmd":"new"}`)})
	passChecks(lasting)
	return w
}

func TestOverlap_ProbesDoNotDelayIt(t *testing.T) {
	require.False(t, blockUpgrade(t, `"portIndex":0`, 5*time.Second).c.appOf("/web").overlaps)
	require.True(t, blockUpgrade(t, `"portIndex":0`, blockedAfter).c.appOf("/web").overlaps)
}

func TestOverlap_AdvisesStoppingFirst(t *testing.T) {
	w := blockUpgrade(t, `"port":8080`, 2*time.Minute)
	require.False(t, w.c.appOf("/web").overlaps)
	require.Equal(t, []string{"deployment-stuck"}, w.problemCodes())
	require.Regexp(t, "could answer its checks.*interrupts the service.*minimumHealthCapacity to 0,", w.c.problems[0].Advice)

	w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/web", Force: true, Body: []byte(`{"upgradeStrategy":{"minimumHealthCapacity":0}}`)})
	require.True(t, w.c.instances[w.id("web1")].terminating)
}

// rollBackOverBrokenRelease stops one of two instances for a release that never passes its check, and
// then goes back. The instance that the rollback needs has no place.
func rollBackOverBrokenRelease(t *testing.T, placement string) *world {
	w := newWorld(t, marathontypes.Config{Seed: 1})
	do := func(cmd, input string) { w.run(t, &datadriven.TestData{Cmd: cmd, Input: input}) }
	w.begin()
	do("create", `{"id":"web","cmd":"good","instances":2,`+placement+`,"healthChecks":[{"port":8080,"intervalSeconds":5}]}`)
	do("place", "")
	do("run", "web1 web2")
	w.pass(5 * time.Second)
	do("well", "web1 web2")
	w.pass(time.Minute)

	w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/web", Body: []byte(`{"cmd":"broken","upgradeStrategy":{"minimumHealthCapacity":0.5,"maximumOverCapacity":0}}`)})
	do("kill-done", "web2")
	do("place", "")
	do("run", "web3")
	w.pass(2 * blockedAfter)
	require.False(t, w.c.instances[w.id("web3")].terminating, "the release may still be starting")

	w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/web", Force: true, Body: []byte(`{"cmd":"good","upgradeStrategy":{"minimumHealthCapacity":1,"maximumOverCapacity":1}}`)})
	return w
}

func TestBlockedUpgrade_StopsTheInstanceOfABrokenRelease(t *testing.T) {
	for _, placement := range []string{`"constraints":[["hostname","UNIQUE"]]`, `"requirePorts":true,"portDefinitions":[{"port":31000}]`} {
		w := rollBackOverBrokenRelease(t, placement)
		w.pass(blockedAfter)
		assert.True(t, w.c.instances[w.id("web3")].terminating, placement)
		assert.False(t, w.c.instances[w.id("web1")].terminating, placement)
	}
}

func TestBlockedUpgrade_KeepsAnIllInstanceOfAProvenRelease(t *testing.T) {
	w := blockUpgrade(t, `"port":8080,"maxConsecutiveFailures":0`, 0)
	for range 4 {
		w.pass(5 * time.Second)
		w.run(t, &datadriven.TestData{Cmd: "ill", Input: "web1"})
	}
	old := w.c.instances[w.id("web1")]
	require.False(t, old.available())
	require.False(t, old.terminating)
}
