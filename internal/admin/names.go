package admin

import (
	"millrace/internal/admin/status"
)

// The names under which jmx_exporter shows Kafka's own figures: dashboards made
// for Kafka ask for them.
const (
	kafkaTopic      = "kafka_server_brokertopicmetrics_"
	kafkaReplicas   = "kafka_server_replicamanager_"
	kafkaController = "kafka_controller_kafkacontroller_"
	kafkaRequests   = "kafka_network_requestmetrics_"
	kafkaLog        = "kafka_log_log_"
)

const helpKafka = "Under the name that Kafka dashboards use."

func (e *emitter) kafka(s *status.Snapshot) {
	var messages, in, out, failedProduce, failedFetch uint64
	for i := range s.Cores {
		c := &s.Cores[i]
		messages += c.MessagesIn
		in += c.BytesIn
		out += c.BytesOut
		failedProduce += c.FailedProduce
		failedFetch += c.FailedFetch
	}
	e.counter(kafkaTopic+"messagesin_total", helpKafka, float64(messages))
	e.counter(kafkaTopic+"bytesin_total", helpKafka, float64(in))
	e.counter(kafkaTopic+"bytesout_total", helpKafka, float64(out))
	e.counter(kafkaTopic+"failedproducerequests_total", helpKafka, float64(failedProduce))
	e.counter(kafkaTopic+"failedfetchrequests_total", helpKafka, float64(failedFetch))

	e.cluster(s)
}
