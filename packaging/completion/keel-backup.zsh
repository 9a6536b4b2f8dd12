#compdef keel-backup
# SPDX-License-Identifier: BSD-3-Clause
#
# Completion of keel-backup for zsh: commands, options, and files.
_arguments '1:command:(run prune list history restore verify status)' '2:archive:_files -/' \
    --{askpass,before-flush,help,insecure,load,replace,tls,version} \
    --{cacert,cert,config,credentials-file,key,key-file,s3-cacert,server-program}':file:_files' \
    --{cacertdir,dir,spool-dir}':directory:_files -/' '*--'{cluster,sentinel,server}':address:' \
    --{base-interval,interval,keep,max-age}':duration:' -{a,t}':value:' \
    --{at,db,endpoint,into,match,name,offset,pass,region,sentinel-pass,sentinel-user,sni,spool-size}':value:' \
    --{accept-new-source,dry-run,instance-role} \
    --{keep-daily,keep-monthly,keep-weekly,s3-addressing,s3-kms-key,s3-retry-time,s3-sse}':value:' \
    '--rdb:file:_files' --{last,memory,quoted-key,rename-command,since,to-db}':value:' \
    --{timeline,tls-ciphers,tls-ciphersuites,user}':value:'
