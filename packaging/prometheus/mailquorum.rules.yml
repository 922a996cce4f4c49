# Alert rules for the metrics of `clusterctl serve` (docs/monitoring.md). The nodes judge, and most
# of these rules only pass their findings on. Each alert has the annotations `message`, a name that
# docs/messages.md explains, and `next`, the command to run.
groups:
  - name: mailquorum
    interval: 15s
    rules:
      - alert: MailquorumRed
        expr: max by (job, id) (mailquorum_finding_severity) == 4
        for: 15s
        labels: {severity: critical, colour: red}
        annotations:
          summary: "{{ $labels.id }}: users have no mail, or mail is being lost"
          message: "{{ $labels.id }}"
          next: clusterctl status

      - alert: MailquorumOrange
        expr: max by (job, id) (mailquorum_finding_severity) == 3
        for: 30s
        labels: {severity: critical, colour: orange}
        annotations:
          summary: "{{ $labels.id }}: one more fault would take mail from users"
          message: "{{ $labels.id }}"
          next: clusterctl status

      - alert: MailquorumYellow
        expr: max by (job, id) (mailquorum_finding_severity{id!="FORECAST"}) == 2
        for: 5m
        labels: {severity: warning, colour: yellow}
        annotations:
          summary: "{{ $labels.id }}: some protection is missing"
          message: "{{ $labels.id }}"
          next: clusterctl status -v

      # A console that has burned with its site is no fault while another one answers.
      - alert: MailquorumUnknown
        expr: |
          count by (job) (last_over_time(mailquorum_up[1d]))
          unless count by (job) (mailquorum_up == 1) or absent(last_over_time(mailquorum_up[1d]))
        for: 1m
        labels: {severity: critical, colour: red}
        annotations:
          summary: No console reaches a node, so nothing is known of the mail
          message: NODE_SILENT
          next: clusterctl status

      - alert: MailquorumSlowGreeting
        expr: max by (job, host) (mailquorum_probe_duration_seconds{probe="smtp"}) > 0.2
        for: 10m
        labels: {severity: warning, colour: yellow}
        annotations:
          summary: "Postfix on {{ $labels.host }} takes over 200 ms to greet"
          message: DOCTOR
          next: clusterctl doctor smtp

      # Like the forecast of `status` (node/health/forecast.h), but the trend is the average rise
      # between means of three minutes. The smallest one let noise interrupt the alert. A burst, or
      # one large file, is too uneven to have a trend.
      - record: mailquorum:usage_ratio:mean3m
        expr: max by (job, kind, object) (avg_over_time(mailquorum_usage_ratio[3m]))
      - record: mailquorum:usage_ratio:rise3m
        expr: mailquorum:usage_ratio:mean3m - mailquorum:usage_ratio:mean3m offset 3m
      - record: mailquorum:usage_ratio:eta_seconds
        expr: |
          180 * ((1 - mailquorum:usage_ratio:mean3m)
                 / (avg_over_time(mailquorum:usage_ratio:rise3m[6m]) > 0) - 0.5)
          and mailquorum:usage_ratio:rise3m offset 6m
          and 5 * min_over_time(mailquorum:usage_ratio:rise3m[6m])
              >= max_over_time(mailquorum:usage_ratio:rise3m[6m])
          and max by (job, kind, object) (mailquorum_usage_ratio) < 1

      - alert: MailquorumLagGrows
        expr: mailquorum:usage_ratio:eta_seconds{kind="copy_lag"} <= 1200
        labels: {severity: warning, colour: yellow}
        annotations:
          summary: "The lag of store {{ $labels.object }} will pass its limit within 20 minutes"
          message: FORECAST
          next: clusterctl copy status

      - alert: MailquorumDiskFills
        expr: mailquorum:usage_ratio:eta_seconds{kind=~".*_disk"} <= 1200
        labels: {severity: warning, colour: yellow}
        annotations:
          summary: "A disk of {{ $labels.object }} will have under 10 % free within 20 minutes"
          message: FORECAST
          next: clusterctl doctor node-disks mail-disks
