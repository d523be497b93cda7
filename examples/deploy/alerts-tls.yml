# Beside alerts.yml, for brokers with TLS.
groups:
  - name: millrace-tls
    rules:
      - alert: MillraceCertificateExpires
        expr: millrace_tls_expiry_timestamp_seconds{job="millrace", kind!="crl"} - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "A certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}."
      - alert: MillraceCertificateNotLoaded
        expr: millrace_tls_reload_failed{job="millrace"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot load its renewed TLS files: see its log."
