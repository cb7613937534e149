package work

import (
	"fmt"
	"net/url"

	"github.com/meros-project/meros/master/client"
)

func (v *volume) sizeInBytes() int64 { return int64(v.Size.Float() * (1 << 20)) }

// keepsAttributes asks a slave whether it saves and restores extended attributes.
func (inv *volumeList) keepsAttributes(s client.Slave) (bool, error) {
	answer, err := inv.askSlave(inv.cmd.Context(), s, url.Values{"id": {noVolume}})
	return answer.KeepsAttributes, err
}

// checkAttributes refuses a slave that would silently drop extended attributes.
func (inv *volumeList) checkAttributes(s client.Slave) error {
	if accepted, _ := inv.cmd.Flags().GetBool("allow-attribute-loss"); accepted {
		return nil
	}
	if keeps, err := inv.keepsAttributes(s); err != nil || keeps {
		return err
	}
	return fmt.Errorf("%s; upgrade it, or add --allow-attribute-loss", dropsAttributes(s))
}

func dropsAttributes(s client.Slave) string {
	return fmt.Sprintf("slave %s drops extended attributes, because it needs an upgrade or is not on Linux", s.Hostname)
}

func (v *volume) NeedsTarget() bool {
	return v.host.State == "gone" || v.State == "lost" && v.disk.Empty()
}
