package spec

import "github.com/meros-project/meros/offer"

func (o *object) diskIO(to *offer.DiskIO) {
	o.child("diskIO", func(o *object) {
		*to = offer.DiskIO{}
		o.integer("bandwidth", &to.Bandwidth)
		o.integer("iops", &to.IOPS)
	})
}

// sharing checks the fields that say how an app shares the cluster with other work.
func (c *checker) sharing(a *App) {
	c.need(-offer.MaxPriority <= a.Priority && a.Priority <= offer.MaxPriority, "/priority",
		"is %d, must be %d to %d", a.Priority, -offer.MaxPriority, offer.MaxPriority)
	err := a.DiskIO.Validate()
	c.need(err == nil, "/diskIO", "%v", err)
}
