hosts: [left, right]
commands: [left ovn-nbctl acl-add db to-lport 1000 'ip4.src == 10.0.1.50 && tcp' drop]
switch:
  web:
    subnet: [10.0.1.0/24, 'fd00:1::/64']
    dhcp: true
    vms: [vm1]
  db:
    subnet: 10.0.2.0/24
    vms: [db1]
router:
  r1:
    switches: [web, db]
    outside: 172.16.0.10/24
    gateway: right
vm:
  vm2: {switch: web, host: right, address: 10.0.1.50, mac: '02:00:00:00:00:50', image: alpine}
cable: {right: delay=10ms}
